import { Controller, Get, Res } from '@nestjs/common';
import type * as express from 'express';
import { MetricsRegistry } from '../telemetry/metrics-registry.js';

@Controller()
export class MetricsController {
  constructor(private readonly metrics: MetricsRegistry) {}

  @Get('metrics')
  async show(@Res() response: express.Response): Promise<void> {
    response.type(this.metrics.registry.contentType).send(await this.metrics.registry.metrics());
  }
}
