import type { Request } from 'express';

/**
 * A private property of Express's requests. A `WeakMap` would hide it as well, but would keep every
 * value, and the request to which the value refers, until the next full garbage collection.
 */
export class RequestProperty<Value> {
  private readonly key = Symbol();

  get(request: Request): Value | undefined {
    return (request as unknown as Record<symbol, Value>)[this.key];
  }

  set(request: Request, value: Value): void {
    (request as unknown as Record<symbol, Value>)[this.key] = value;
  }
}
