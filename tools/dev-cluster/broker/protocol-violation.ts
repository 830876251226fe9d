/**
 * A client violated the NATS protocol; `text` is sent to it in `-ERR`. As in nats-server, the
 * connection is closed, because the start of the next operation is unknown.
 */
export class ProtocolViolation extends Error {
  override readonly name = 'ProtocolViolation';

  constructor(readonly text: string) {
    super(text);
  }
}
