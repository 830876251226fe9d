import type { Exchange } from '../../../../src/http/openapi/testing/openapi-validator.js';

/** Records which names of the contract were exercised. Only a reply from the service counts. */
export class Ledger {
  /** The requests and replies that the OpenAPI document must describe. */
  readonly exchanges: Exchange[] = [];
  private readonly met = new Set<string>();

  note(topic: string, ...names: readonly string[]): void {
    for (const name of names) this.met.add(`${topic}: ${name}`);
  }

  missing(expected: readonly string[]): string[] {
    return expected.filter((name) => !this.met.has(name));
  }
}
