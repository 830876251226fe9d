import { Controller } from '@nestjs/common';
import { Ctx, MessagePattern } from '@nestjs/microservices';
import type { IncomingRequest } from '../transport/incoming-request.js';
import { MESSAGE_PATTERNS } from '../transport/patterns.js';
import { ModelInquiries } from './readers/model-inquiries.js';
import { WatchService } from './watch.service.js';

/** Receives the requests that open and close watches over NATS, and the inquiries of read models. */
@Controller()
export class WatchController {
  constructor(
    private readonly watches: WatchService,
    private readonly inquiries: ModelInquiries,
  ) {}

  /** Handles `watch.<namespace>` and `watch.<namespace>.<kind>`. */
  @MessagePattern(MESSAGE_PATTERNS.watch)
  openOrClose(@Ctx() request: IncomingRequest): Promise<object> {
    return this.inquiries
      .answer(request)
      .then((reply) => reply ?? this.watches.openOrClose(request));
  }
}
