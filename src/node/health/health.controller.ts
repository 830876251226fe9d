import { Controller, Get, Query, Res } from '@nestjs/common';
import type * as express from 'express';
import { HealthChecks, type HealthProbe } from './health-checks.js';

/**
 * Serves the health probes. `/livez` checks only this process, so that losing the quorum does not
 * get a healthy process killed.
 */
@Controller()
export class HealthController {
  constructor(private readonly checks: HealthChecks) {}

  @Get('livez')
  live(@Query('verbose') verbose: string | undefined, @Res() response: express.Response): void {
    this.answer('live', verbose, response);
  }

  @Get('readyz')
  ready(@Query('verbose') verbose: string | undefined, @Res() response: express.Response): void {
    this.answer('ready', verbose, response);
  }

  @Get('startupz')
  startup(@Query('verbose') verbose: string | undefined, @Res() response: express.Response): void {
    this.answer('startup', verbose, response);
  }

  private answer(
    probe: HealthProbe,
    verbose: string | undefined,
    response: express.Response,
  ): void {
    const { ok, checks } = this.checks.report(probe);
    response.status(ok ? 200 : 503).type('text/plain');
    if (verbose === undefined && ok) {
      response.send('ok\n');
      return;
    }
    const lines = checks.map((c) => `[${c.ok ? '+' : '-'}] ${c.name}: ${c.detail}`);
    response.send(`${lines.join('\n')}${lines.length > 0 ? '\n' : ''}${ok ? 'ok' : 'failed'}\n`);
  }
}
