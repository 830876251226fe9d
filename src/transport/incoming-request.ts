import { MetadError, packetIdIn, readRequestBody, type RequestBody } from '@metad/contract';
import type { CommandTrace } from '../telemetry/tracing/command-trace.js';
import type { Door } from './door.js';

/** What an error says beside its body: in the headers of NATS, as the status of HTTP. */
export interface Failure {
  readonly text: string;
  readonly status: number;
}

/** What a subject or a path says. */
export interface Address {
  /** Behind the area: `['prod', 'AssignResource']`. */
  readonly names: readonly string[];
  /** Who asks, where HTTP or the subject proves it: `token:billing`, `nats:ann`. */
  readonly provedBy: string | null;
}

const failureCharsMax = 200;

/**
 * One request from outside, and the way its answer goes. Whichever way it came, its bytes are read
 * and its answer is written here. It is answered once.
 */
export abstract class IncomingRequest {
  abstract readonly via: 'nats' | 'http';
  /** Of the packet of a Nest `ClientProxy`, which waits for ever unless the answer names it. */
  private packetId: string | null = null;
  readonly names: Address['names'];
  readonly provedBy: Address['provedBy'];

  constructor(
    protected readonly door: Door,
    { names, provedBy }: Address,
    protected data: Uint8Array,
  ) {
    this.names = names;
    this.provedBy = provedBy;
  }

  /** Empty when the request has none of that name. */
  abstract header(name: string): string;

  /** `payload` is JSON. */
  protected abstract send(payload: string | Uint8Array, failure: Failure | null): void;

  /** Follows the command that was sent, in the trace of its sender; null where tracing is off. */
  beginTrace(): CommandTrace | null {
    return this.door.tracing?.receive(this.header('traceparent')) ?? null;
  }

  /** Throws TOO_LARGE and INVALID_ARGUMENT. */
  read(): RequestBody {
    const body = readRequestBody(this.data, this.door.requestBytesMax);
    this.packetId = body.packetId;
    return body;
  }

  /** Answers with a JSON text. */
  reply(text: string): void {
    const { packetId } = this;
    if (packetId === null) return this.send(text, null);
    this.send(`{"id":${JSON.stringify(packetId)},"response":${text},"isDisposed":true}`, null);
  }

  /** Answers with the bytes of another node's reply. */
  pass(reply: Uint8Array): void {
    if (this.packetId === null) this.send(reply, null);
    else this.reply(Buffer.from(reply).toString());
  }

  /** Answers with an error. A fault of this program is logged with `about`, and not told. */
  refuse(fault: unknown, about: object = {}): MetadError {
    const error = asMetadError(fault);
    if (error.cause !== undefined) this.complain(error.cause, about);
    const packetId = this.packetId ?? packetIdIn(this.data);
    const body = error.toBody();
    const reply = packetId === null ? body : { id: packetId, err: body.error, isDisposed: true };
    const text = `${error.code}: ${error.message}`.replace(/[^\x21-\x7e]+/g, ' ');
    const failure = { text: text.slice(0, failureCharsMax), status: error.status };
    this.send(JSON.stringify(reply), failure);
    return error;
  }

  complain(fault: unknown, about: object): void {
    this.door.logger.error({ err: fault, ...about }, 'request failed unexpectedly');
  }

  /** Answers with what `work` makes of the body, or throws. Returns `ok` or the error's code. */
  async answer(work: (body: RequestBody) => unknown): Promise<string> {
    try {
      this.reply(JSON.stringify(await work(this.read())));
      return 'ok';
    } catch (error) {
      return this.refuse(error).code;
    }
  }
}

/** What is no MetadError is a fault of this program: the caller may conclude nothing from it. */
export function asMetadError(error: unknown): MetadError {
  if (error instanceof MetadError) return error;
  const fault = new MetadError('OUTCOME_UNKNOWN', 'internal fault; retry with the same commandId');
  fault.cause = error; // For the log of this node, not for the caller.
  return fault;
}
