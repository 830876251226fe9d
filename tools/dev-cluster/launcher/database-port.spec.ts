import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, jest } from '@jest/globals';
import { testPort } from '../../../test/fixtures/ports.js';
import { startOnFreePort } from '../process/free-port.js';
import { chooseDatabasePort } from './database-port.js';

it('moves the database if a copy of the folder takes its port during the start', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'metad-port-'));
  const stored = await testPort();
  writeFileSync(join(folder, 'database-port'), `${stored}\n`);
  const [copy, own] = [createServer(), createServer()];
  try {
    const port = await startOnFreePort(
      () => chooseDatabasePort(folder, () => undefined),
      async (chosen) => {
        if (!copy.listening) await once(copy.listen(stored, '127.0.0.1'), 'listening');
        await once(own.listen(chosen, '127.0.0.1'), 'listening');
        return chosen;
      },
    );
    expect(port).not.toBe(stored);
    expect(readFileSync(join(folder, 'database-port'), 'utf8')).toBe(`${port}\n`);
  } finally {
    for (const server of [copy, own]) server.close();
    rmSync(folder, { recursive: true });
  }
});

it('does not repeat a start that has failed for another reason', async () => {
  const start = jest.fn().mockRejectedValue(new Error('damaged'));
  await expect(startOnFreePort(testPort, start)).rejects.toThrow('damaged');
  expect(start).toHaveBeenCalledTimes(1);
});
