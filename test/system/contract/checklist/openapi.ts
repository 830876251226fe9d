import { describe, expect, it } from '@jest/globals';
import { OpenApiValidator } from '../../../../src/http/openapi/testing/openapi-validator.js';
import type { Bench } from './bench.js';

/** Checks the exchanges of the other chapters, so it must follow them. */
export function openApiChapter(bench: () => Pick<Bench, 'http' | 'ledger'>): void {
  describe('the OpenAPI document', () => {
    it('describes every accepted request and every reply', async () => {
      const { http, ledger } = bench();
      // An earlier chapter may have stopped some of the nodes.
      const response = await Promise.any(http.map((address) => fetch(`${address}/openapi.json`)));
      const validator = new OpenApiValidator(await response.text());
      const mismatches = ledger.exchanges.flatMap((exchange) => validator.mismatches(exchange));
      expect(ledger.exchanges.length).toBeGreaterThan(100);
      expect([...new Set(mismatches)]).toEqual([]);
    });
  });
}
