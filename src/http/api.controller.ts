import { Controller, Get, Inject, Post, Req, Res } from '@nestjs/common';
import type { Request, Response } from 'express';
import { AdminRouter } from '../admin/admin-router.js';
import { Door, type Area } from '../transport/door.js';
import { permittedTo } from './access/caller.js';
import { answer } from './http-answer.js';
import { HttpRequest } from './http-request.js';

/** Commands, queries and administration by HTTP: the same bodies, answers and errors as by NATS. */
@Controller('api/v1')
export class ApiController {
  constructor(
    @Inject(Door) private readonly door: Door,
    @Inject(AdminRouter) private readonly administration: AdminRouter,
  ) {}

  @Post('commands/:namespace/:command')
  command(@Req() request: Request, @Res() response: Response): Promise<void> {
    return this.take('command', request, response);
  }

  @Post('queries/:namespace/:query')
  query(@Req() request: Request, @Res() response: Response): Promise<void> {
    return this.take('query', request, response);
  }

  /** `node` is a node's name, or `_any`. */
  @Post('admin/:node/:noun/:verb')
  admin(@Req() request: Request, @Res() response: Response): Promise<void> {
    return this.take('admin', request, response);
  }

  /** Names of the administrative acts. */
  @Get('admin')
  verbs(@Res() response: Response): void {
    answer(response, JSON.stringify({ items: this.administration.names() }));
  }

  /** What the sender of this very request may do. */
  @Get('access')
  access(@Req() request: Request, @Res() response: Response): void {
    answer(response, JSON.stringify(permittedTo(request)));
  }

  private async take(area: Area, request: Request, response: Response): Promise<void> {
    const incoming = new HttpRequest(this.door, request, response);
    if (await incoming.hasBody()) this.door.handlerOf(area)(incoming);
  }
}
