import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { expect } from '@jest/globals';
import { eventually } from '../../../fixtures/eventually.js';
import { npmInstall, repository, tarballOf } from '../../../fixtures/packages.js';
import { readmeKindsWithoutCommands } from '../../../fixtures/readme-kinds.js';
import type { Platform } from './platform.js';

const FILES = [
  'test/system/deploy/production/writer.mjs',
  'test/system/deploy/production/reader.mjs',
  'test/system/deploy/kubernetes/http-reader.mjs',
];

type Program = 'writer' | 'reader' | 'http-reader';

/** A writer and a named reader under the generated login of the application, and a reader over HTTP. */
export class Traffic {
  private readonly running = new Map<Program, ChildProcess>();
  private readonly output = { writer: '', reader: '', 'http-reader': '' };

  constructor(private readonly platform: Platform) {}

  async start(clientTarball?: string): Promise<void> {
    const { platform } = this;
    for (const path of FILES) copyFileSync(join(repository, path), platform.pathOf(basename(path)));
    // The cluster may run an earlier release.
    writeFileSync(platform.pathOf('placement.yaml'), readmeKindsWithoutCommands());
    writeFileSync(platform.pathOf('package.json'), '{}');
    npmInstall(platform.cluster.folder, clientTarball ?? (await tarballOf('client')));
    await platform.type(`metactl kind apply -f placement.yaml
      metactl cmd PutCell --set cell=large slots=1000000`);
    this.run('writer');
    this.run('reader');
    await this.startHttpReader();
    await this.waitUntilServed();
    // The tables of a new kind take a moment.
    this.takeFailures('http-reader');
  }

  async startHttpReader(): Promise<void> {
    this.run('http-reader', (await this.platform.get('service metad-http')).spec.clusterIP);
  }

  run(program: Program, argument = ''): void {
    const child = this.platform.cluster.spawn(
      `set -a; . setup/application.env; NODE_EXTRA_CA_CERTS=ca.crt; exec node ${program}.mjs ${argument} 2>&1`,
    );
    child.stdout.on('data', (chunk) => (this.output[program] += String(chunk)));
    this.running.set(program, child);
  }

  async stop(program: Program): Promise<void> {
    const child = this.running.get(program);
    this.running.delete(program);
    child.kill('SIGTERM');
    await once(child, 'close');
  }

  /** Checks that all programs are served, that no call has failed, and that no acknowledged write is lost. */
  async check(): Promise<void> {
    await this.waitUntilServed();
    expect(Object.keys(this.output).flatMap((program) => this.takeFailures(program))).toEqual([]);
    const acknowledged = this.output.writer.match(/(?<=^acknowledged ).+(?=\n)/gm);
    await eventually('the cluster lists every acknowledged write', async () => {
      const listed = await this.platform.type('metactl export placement');
      expect(acknowledged.filter((tenant) => !listed.includes(tenant))).toEqual([]);
      return true;
    });
    await this.platform.type('metactl reader wait placement --expect router --timeout 3m');
  }

  /** Forgets the failures of an outage that a test has caused, once it is over. */
  async forgive(...programs: Program[]): Promise<void> {
    await this.waitUntilServed();
    for (const program of programs) this.takeFailures(program);
  }

  private takeFailures(program: string): string[] {
    const failures = this.output[program].match(/^failure: .*/gm) ?? [];
    this.output[program] = this.output[program].replace(/^failure: .*/gm, '');
    return failures.map((failure) => `${program}: ${failure}`);
  }

  /** Waits until each program, and each loop of the reader over HTTP, has had an answer. */
  private async waitUntilServed(): Promise<void> {
    const programs = [...this.running.keys()];
    const starts = programs.map((program) => this.output[program].length);
    for (const [at, program] of programs.entries()) {
      await eventually(`the ${program} is served`, () => {
        const text = this.output[program].slice(starts[at]);
        const answers = new Set(text.match(/^(acknowledged|found.*)(?=\s)/gm));
        if (answers.size >= (program === 'http-reader' ? 4 : 1)) return true;
        throw new Error(this.output[program].slice(-1_000));
      });
    }
  }
}
