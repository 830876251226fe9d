import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from '@jest/globals';
import { eventually } from '../../../fixtures/eventually.js';
import type { Service } from '../../../fixtures/machines/service.js';
import { repository } from '../../../fixtures/packages.js';
import { readmeKindsWithoutCommands } from '../../../fixtures/readme-kinds.js';
import type { Site } from './site.js';

const FILES = {
  'writer.mjs': 'test/system/deploy/production/writer.mjs',
  'reader.mjs': 'test/system/deploy/production/reader.mjs',
};

/** A writer and a named reader, which run under the generated login of the application. */
export class Traffic {
  private writer: Service;
  private reader: Service;
  /** The number of failures that a check has reported, so that each fails only one test. */
  private readonly reported = { writer: 0, reader: 0 };

  constructor(private readonly site: Site) {}

  async start(clientTarball = 'metad-client-*.tgz'): Promise<void> {
    for (const [name, path] of Object.entries(FILES))
      await this.site.operator.write(name, readFileSync(join(repository, path)));
    // The cluster may run an earlier release.
    await this.site.operator.write('kinds.yaml', readmeKindsWithoutCommands());
    await this.site.type(`npm install --prefix . ./${clientTarball}
      metactl kind apply -f kinds.yaml
      metactl cmd PutCell --set cell=large slots=1000000`);
    this.reader = await this.site.startService('reader', 'node reader.mjs');
    await this.startWriter();
  }

  async startWriter(): Promise<void> {
    this.writer = await this.site.startService('writer', 'node writer.mjs');
  }

  stopWriter(): Promise<void> {
    return this.writer.stop();
  }

  /** Restarts both programs, which then read their login and their authorities again. */
  async redeploy(): Promise<void> {
    await this.site.type('systemctl restart writer reader');
    // A reload of nats-server rejects a client that is just logging in, so the next task must wait.
    await this.waitUntilServed();
  }

  /** Checks that both programs are served, that no call has failed, and that no acknowledged write is lost. */
  async check(): Promise<void> {
    await this.waitUntilServed();
    const failures = [
      ...(await this.takeFailures('writer')),
      ...(await this.takeFailures('reader')),
    ];
    expect(failures).toEqual([]);
    const acknowledged = (await this.writer.readOutput()).match(/(?<=^acknowledged ).+/gm);
    await eventually('the reader has every acknowledged write', async () => {
      const cached = new Set(JSON.parse(await this.site.type('curl --silent 127.0.0.1:8000')));
      expect(acknowledged.filter((tenant) => !cached.has(tenant))).toEqual([]);
      return true;
    });
    // This proves that the cache follows the cluster, so its contents are those of the nodes.
    await this.site.type('metactl reader wait placement --expect router --timeout 3m');
  }

  /** Returns the calls of a program that have failed since the previous time. */
  async takeFailures(program: 'writer' | 'reader'): Promise<string[]> {
    const failures = (await this[program].readOutput()).match(/^failure: .*/gm) ?? [];
    const known = this.reported[program];
    this.reported[program] = failures.length;
    return failures.slice(known);
  }

  private async waitUntilServed(): Promise<void> {
    await Promise.all([this.writer.saysNext(/acknowledged/), this.reader.saysNext(/found/)]);
  }
}
