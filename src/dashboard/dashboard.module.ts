import { Module } from '@nestjs/common';
import { CommandModule } from '../command/command.module.js';
import { HttpModule } from '../http/http.module.js';
import { ProjectionModule } from '../projection/projection.module.js';
import { ClusterWatch } from './cluster/cluster-watch.js';
import { NodeReportOperations } from './node/node-report.operations.js';
import { NodeReporter } from './node/node-reporter.js';
import { PageController } from './serving/page.controller.js';
import { Viewers } from './serving/viewers.js';

/** The dashboard of this node: its page, its stream, and what it asks the other nodes. */
@Module({
  imports: [CommandModule, HttpModule, ProjectionModule],
  controllers: [Viewers, PageController],
  providers: [NodeReporter, NodeReportOperations, ClusterWatch],
})
export class DashboardModule {}
