import { randomUUID } from 'node:crypto';
import { afterAll, beforeAll } from '@jest/globals';
import { MemoryMetad } from '@metad/client/testing';
import { loadKeyHashFunction } from '@metad/contract';
import { describeZeroValues } from './zero-values.suite.js';

const memory = new MemoryMetad({ gathered: 'none' });
const { connection } = memory.wire;
beforeAll(() => loadKeyHashFunction());
afterAll(() => memory.close());

describeZeroValues(
  'in MemoryMetad',
  (subject, body) =>
    new Promise((resolve) => {
      const reply = `_INBOX.${randomUUID()}`;
      connection.subscribe(reply, {
        callback: (_error, { data }) => resolve(JSON.parse(Buffer.from(data).toString())),
      });
      connection.publish(`metad.v1.${subject}`, JSON.stringify(body), { reply });
    }),
);
