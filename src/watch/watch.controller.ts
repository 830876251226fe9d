import { Controller } from '@nestjs/common';
import { Ctx, MessagePattern } from '@nestjs/microservices';
import type { IncomingRequest } from '../transport/incoming-request.js';
import { MESSAGE_PATTERNS } from '../transport/patterns.js';
import { WatchEngine } from '@metad/reads';

/** Receives the requests that open and close watches over NATS, probes, and the inquiries of read models. */
@Controller()
export class WatchController {
  constructor(private readonly engine: WatchEngine) {}

  /** Handles `watch.<namespace>` and `watch.<namespace>.<kind>`. */
  @MessagePattern(MESSAGE_PATTERNS.watch)
  openOrClose(@Ctx() request: IncomingRequest): Promise<object> {
    return this.engine.answer(request);
  }
}
