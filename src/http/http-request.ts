import type { IncomingMessage } from 'node:http';
import { invalidField, tooLarge } from '@metad/contract';
import type { Request, Response } from 'express';
import type { Door } from '../transport/door.js';
import { IncomingRequest, type Failure } from '../transport/incoming-request.js';
import { callerName } from './access/caller.js';
import { answer } from './http-answer.js';

/** Gets the answer that a request over NATS gets, with the error's status as the HTTP status. */
export class HttpRequest extends IncomingRequest {
  readonly via = 'http';

  constructor(
    door: Door,
    private readonly request: Request,
    private readonly response: Response,
  ) {
    const names = Object.values(request.params as object) as string[];
    super(door, { names, provedBy: callerName(request) }, new Uint8Array());
  }

  header(name: string): string {
    return this.request.header(name) ?? '';
  }

  /** Waits for the body. False when there will be none: the caller is gone, or was refused. */
  async hasBody(): Promise<boolean> {
    const { request } = this;
    try {
      this.data = await readBody(request, this.door.requestBytesMax);
      return true;
    } catch (error) {
      if (!request.destroyed || request.complete) this.refuse(error);
      return false;
    }
  }

  protected send(payload: string | Uint8Array, failure: Failure | null): void {
    const body = payload instanceof Uint8Array ? Buffer.from(payload) : payload;
    answer(this.response, body, failure?.status);
  }
}

const JSON_TYPE = /^application\/json\s*(;|$)/i;

/**
 * The body of a request, read up to a limit. Only `application/json` is taken: a page of another
 * origin cannot send that without asking first, which this service never allows. Throws TOO_LARGE
 * as soon as the limit is passed; what else comes is not read.
 */
async function readBody(request: IncomingMessage, bytesMax: number): Promise<Uint8Array> {
  if (!JSON_TYPE.test(request.headers['content-type'] ?? '')) {
    throw invalidField('content-type', 'must be application/json');
  }
  const announced = Number(request.headers['content-length'] ?? 0);
  if (announced > bytesMax) throw tooLarge(bytesMax);
  const chunks = await chunksOf(request, bytesMax);
  return chunks.length === 1 ? (chunks[0] as Buffer) : Buffer.concat(chunks);
}

/** By events: leaving an async iterator early would destroy the socket that the answer needs. */
function chunksOf(request: IncomingMessage, bytesMax: number): Promise<Buffer[]> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  return new Promise((resolve, reject) => {
    const fail = (error: Error): void => {
      request.removeAllListeners('data').pause();
      reject(error);
    };
    request.on('data', (chunk: Buffer) => {
      bytes += chunk.length;
      if (bytes > bytesMax) fail(tooLarge(bytesMax));
      else chunks.push(chunk);
    });
    request.on('end', () => resolve(chunks));
    request.on('error', fail);
    request.on('aborted', () => fail(new Error('the caller is gone')));
  });
}
