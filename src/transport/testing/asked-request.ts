import { Door } from '../door.js';
import { IncomingRequest, type Failure } from '../incoming-request.js';

export interface Answer {
  readonly body: Readonly<Record<string, unknown>> & { readonly error?: ErrorOf };
  readonly failure: Failure | null;
}

interface ErrorOf {
  readonly code: string;
  readonly message: string;
  readonly details: Readonly<Record<string, unknown>>;
}

interface About {
  /** By HTTP. */
  readonly provedBy?: string;
  readonly requestBytesMax?: number;
}

/** A request that a test sends to what stands behind the door. */
export class AskedRequest extends IncomingRequest {
  readonly via: 'nats' | 'http';
  /** Faults of the program that were logged. */
  readonly faults: unknown[];
  readonly answers: Answer[] = [];
  private settle: (answer: Answer) => void = () => undefined;
  readonly answered = new Promise<Answer>((resolve) => (this.settle = resolve));

  constructor(
    names: readonly string[],
    body: object | Uint8Array,
    { provedBy, requestBytesMax = 65_536 }: About = {},
  ) {
    const faults: unknown[] = [];
    const error = ({ err }: { err: unknown }): number => faults.push(err);
    const logger = { error, warn: error } as unknown as Door['logger'];
    const data = body instanceof Uint8Array ? body : Buffer.from(JSON.stringify(body));
    super(new Door(requestBytesMax, logger), { names, provedBy: provedBy ?? null }, data);
    this.faults = faults;
    this.via = provedBy === undefined ? 'nats' : 'http';
  }

  header(): string {
    return '';
  }

  protected send(payload: string | Uint8Array, failure: Failure | null): void {
    const text = payload instanceof Uint8Array ? Buffer.from(payload) : payload;
    const answer = { body: JSON.parse(text.toString()) as Answer['body'], failure };
    this.answers.push(answer);
    this.settle(answer);
  }
}
