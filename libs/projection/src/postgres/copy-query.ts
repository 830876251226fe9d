import type { Connection, Submittable } from 'pg';

/** Matches the command tag that ends a `COPY`, such as `COPY 42`. */
const TAG = /^COPY (\d+)$/;

/**
 * A custom node-postgres query that runs `COPY … FROM STDIN` with the rows in `input`, or
 * `COPY … TO STDOUT`. The driver returns no promise for custom queries, so `done` settles when the
 * server has finished.
 */
export class CopyQuery implements Submittable {
  readonly done: Promise<number>;
  /** The rows that the server has sent, without their line feeds. */
  readonly lines: string[] = [];
  /** The completion callback. node-postgres wraps it to enforce the query timeout. */
  callback: (error: Error | null, count?: number) => void = () => undefined;
  private count = 0;

  constructor(
    private readonly text: string,
    private readonly input: Buffer = Buffer.alloc(0),
  ) {
    this.done = new Promise((resolve, reject) => {
      this.callback = (error, count) => (error ? reject(error) : resolve(count ?? 0));
    });
  }

  submit(connection: Connection): void {
    connection.query(this.text);
  }

  handleCopyInResponse(connection: CopyConnection): void {
    connection.sendCopyFromChunk(this.input);
    connection.endCopyFrom();
  }

  /** The server sends each row in a message of its own. */
  handleCopyData({ chunk }: { readonly chunk: Buffer }): void {
    this.lines.push(chunk.toString('utf8', 0, chunk.length - 1));
  }

  handleCommandComplete({ text }: { readonly text: string }): void {
    this.count = Number(TAG.exec(text)?.[1] ?? 0);
  }

  handleReadyForQuery(): void {
    this.callback(null, this.count);
  }

  /** Called by the driver if the server rejects the COPY or the connection is lost. */
  handleError(error: Error): void {
    this.callback(error);
  }
}

/** The COPY methods of a node-postgres connection, which its type definitions omit. */
interface CopyConnection {
  sendCopyFromChunk(chunk: Buffer): void;
  endCopyFrom(): void;
}
