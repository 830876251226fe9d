import type { ModelInquiries } from './model-inquiries.js';
import type { PartitionProber } from './partition-prober.js';
import type { IncomingWatchRequest } from './watch-ports.js';
import type { WatchService } from './watch-service.js';

/** Answers the requests on the watch subjects: those about watches, probes, and the inquiries of read models. */
export class WatchRequestRouter {
  constructor(
    private readonly watches: WatchService,
    private readonly inquiries: ModelInquiries,
    private readonly prober: PartitionProber,
  ) {}

  async answer(request: IncomingWatchRequest): Promise<object> {
    if (request.read().value['probe'] === true) return this.prober.answer(request);
    return (await this.inquiries.answer(request)) ?? this.watches.openOrClose(request);
  }
}
