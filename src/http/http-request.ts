import { createParamDecorator, type ExecutionContext } from '@nestjs/common';
import type { Request } from 'express';
import {
  IncomingRequest,
  type NodeRequestHandlingSettings,
} from '../transport/incoming-request.js';
import { callerName, requireKindAccess } from './access/caller.js';
import { RequestProperty } from './request-property.js';

const apiRequests = new RequestProperty<HttpRequest>();

/** A command, query or administrative request that arrived over HTTP. */
export class HttpRequest extends IncomingRequest {
  readonly via = 'http';

  constructor(
    settings: NodeRequestHandlingSettings,
    private readonly request: Request,
    data: Uint8Array,
  ) {
    const names = Object.values(request.params as object) as string[];
    super(settings, { names, provedBy: callerName(request) }, data);
    apiRequests.set(request, this);
  }

  /**
   * Returns the `HttpRequest` that `RawBodyMiddleware` has created for an Express request, if any.
   */
  static of(request: Request): HttpRequest | undefined {
    return apiRequests.get(request);
  }

  header(name: string): string {
    return this.request.header(name) ?? '';
  }

  override requireKindAccess(findKind: () => string | null): void {
    requireKindAccess(this.request, findKind);
  }
}

/** Injects the `HttpRequest` into a controller method. */
export const HttpRequestParam = createParamDecorator((_data: unknown, context: ExecutionContext) =>
  HttpRequest.of(context.switchToHttp().getRequest()),
);
