import { Controller } from '@nestjs/common';
import { Ctx, MessagePattern } from '@nestjs/microservices';
import type { IncomingRequest } from '../transport/incoming-request.js';
import { MESSAGE_PATTERNS } from '../transport/patterns.js';
import { PartitionProber } from './partition-prober.js';
import { ModelInquiries } from './readers/model-inquiries.js';
import { WatchService } from './watch.service.js';

/** Receives the requests that open and close watches over NATS, probes, and the inquiries of read models. */
@Controller()
export class WatchController {
  constructor(
    private readonly watches: WatchService,
    private readonly inquiries: ModelInquiries,
    private readonly prober: PartitionProber,
  ) {}

  /** Handles `watch.<namespace>` and `watch.<namespace>.<kind>`. */
  @MessagePattern(MESSAGE_PATTERNS.watch)
  async openOrClose(@Ctx() request: IncomingRequest): Promise<object> {
    if (request.read().value['probe'] === true) return this.prober.answer(request);
    return (await this.inquiries.answer(request)) ?? this.watches.openOrClose(request);
  }
}
