import { Injectable } from '@nestjs/common';
import { z } from 'zod';
import type { NodeReport } from '@metad/contract/node-report';
import { ReadOnlyAdminOperation } from '../../admin/admin-operation.js';
import { NodeReporter } from './node-reporter.js';

const reportBody = z.strictObject({
  /**
   * The node may return a cached status report up to this many milliseconds old, so that several
   * open dashboards do not each cause a new report.
   */
  ageMsMax: z.int().min(0).max(10_000).default(0),
});

/** Reports the status of this node to the dashboards of all nodes. */
@Injectable()
export class NodeReportOperations {
  constructor(private readonly reporter: NodeReporter) {}

  @ReadOnlyAdminOperation('node.report', reportBody)
  report({ ageMsMax }: z.infer<typeof reportBody>): NodeReport {
    return this.reporter.report(ageMsMax);
  }
}
