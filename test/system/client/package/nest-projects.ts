import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import { npmInstall, repository, runIn } from '../../../fixtures/packages.js';
import type { PackedClient } from './packed-client.js';

// Installs the client package into projects like those that `nest new` creates. The type check
// includes the declarations of all libraries.

const application = `
import { Injectable, Module } from '@nestjs/common';
import { MetadClient, ResourceKind, TenantKind, type ChangeMessage } from '@metad/client';
import type { Commands } from '@metad/client/kinds';
import { InjectMetadataClient, MetadataClientModule } from '@metad/client/nest';
import { MemoryMetad } from '@metad/client/testing';

@Injectable()
export class Placement {
  constructor(@InjectMetadataClient() private readonly metad: MetadClient) {}

  async nodeOf(resourceId: string): Promise<string> {
    const { item } = await this.metad.query('GetResource', { tenantId: 'acme', resourceId });
    return item.data.node;
  }
}

@Module({
  imports: [
    MetadataClientModule.forRootAsync({
      inject: ['NAMESPACE'],
      useFactory: (namespace: string) => ({ servers: 'nats://127.0.0.1', namespace }),
    }),
  ],
  providers: [Placement],
})
export class AppModule {}

export type Place = Commands['PlaceTenant'];
export const positionOf = (change: ChangeMessage): string => change.position;
export const double = (memory: MemoryMetad) =>
  MetadataClientModule.forRoot({ namespace: 'prod', ...memory.wire });
export const withoutKinds = (metad: MetadClient<typeof TenantKind>): MetadClient => metad;
export async function read(metad: MetadClient): Promise<string | undefined> {
  const { held } = await metad.lock('placement');
  const tenants = metad.kind(TenantKind).steps;
  await metad.transaction([held, tenants.update('acme', (data) => ({ ...data, cell: 'eu' }))]);
  const resource = metad.kind(ResourceKind).steps.get('acme/db');
  const { reads } = await metad.transaction([held, tenants.get('acme'), resource]);
  // @ts-expect-error a resource has no cell
  void reads[1]?.data.cell;
  return reads[0]?.data.cell;
}
// @ts-expect-error a resource has a node
export const wrong = (m: MetadClient) => m.command('AssignResource', { tenantId: '' });
`;

const test = `
import { Test } from '@nestjs/testing';
import { MetadClient, MetadError } from '@metad/client';
import { METADATA_CLIENT, MetadataClientModule } from '@metad/client/nest';
import { MemoryMetad } from '@metad/client/testing';
import { Placement } from './application';

it('knows where a resource is', async () => {
  const memory = new MemoryMetad();
  const module = await Test.createTestingModule({
    imports: [MetadataClientModule.forRoot({ namespace: 'prod', ...memory.wire })],
    providers: [Placement],
  }).compile();
  const metad = module.get<MetadClient>(METADATA_CLIENT);
  await metad.command('AssignResource', { tenantId: 'acme', resourceId: 'db-1', node: 'a' });
  expect(await module.get(Placement).nodeOf('db-1')).toBe('a');
  await expect(module.get(Placement).nodeOf('db-2')).rejects.toBeInstanceOf(MetadError);
  await module.close();
});
`;

const common = {
  declaration: true,
  skipDefaultLibCheck: true,
  emitDecoratorMetadata: true,
  experimentalDecorators: true,
  allowSyntheticDefaultImports: true,
  outDir: './dist',
  rootDir: './src',
};
const electionTest = `
import { Test } from '@nestjs/testing';
import type { Leadership } from '@metad/client';
import { MetadataClientModule } from '@metad/client/nest';
import { MetadataCoordinationModule, OnElected } from '@metad/client/nest/coordination';
import { MemoryMetad } from '@metad/client/testing';

it('runs a decorated method', async () => {
  let elected: (leadership: Leadership) => void;
  const leading = new Promise<Leadership>((resolve) => (elected = resolve));
  class Scheduler {
    @OnElected('scheduler')
    lead(leadership: Leadership) {
      elected(leadership);
    }
  }
  const memory = new MemoryMetad();
  const client = MetadataClientModule.forRoot({ namespace: 'prod', ...memory.wire });
  const application = await Test.createTestingModule({
    imports: [client, MetadataCoordinationModule],
    providers: [Scheduler],
  }).compile();
  await application.init();
  const { signal } = await leading;
  await application.close();
  await memory.close();
  expect(signal.aborted).toBe(true);
}, 240_000);
`;

const subscriptionsTest = `
import { Module } from '@nestjs/common';
import { CqrsModule, EventsHandler, ofType, Saga } from '@nestjs/cqrs';
import { Test } from '@nestjs/testing';
import * as metad from '@metad/client/cqrs';
import { METADATA_CLIENT, MetadataClientModule } from '@metad/client/nest';
import { MemoryMetad } from '@metad/client/testing';
import { map, Observable } from 'rxjs';

it('keeps two subscriptions apart', async () => {
  const seen: string[] = [];
  const features = ['a', 'b'].map((name) => {
    @EventsHandler(metad.ResourceAssigned)
    class Handler {
      handle = () => seen.push(name);
      @Saga()
      saga = (events: Observable<object>) =>
        events.pipe(ofType(metad.ResourceAssigned), map(() => void seen.push('saga ' + name)));
    }
    const options = { name, checkpoints: new metad.MemoryCheckpointStore() };
    @Module({ imports: [metad.MetadataEventsModule.forRoot(options)], providers: [Handler] })
    class Feature {}
    return Feature;
  });
  const memory = new MemoryMetad();
  const client = MetadataClientModule.forRoot({ namespace: 'prod', ...memory.wire });
  const app = await Test.createTestingModule({ imports: [CqrsModule, client, ...features] }).compile();
  await app.init();
  const caughtUp = async () => {
    for (const name of ['a', 'b'])
      while ((await app.get(metad.EventSubscriptions).status(name)).lag !== 0)
        await new Promise((resolve) => setTimeout(resolve, 10));
  };
  await caughtUp();
  await app.get(METADATA_CLIENT).command('AssignResource', { tenantId: 't', resourceId: 'r', node: 'n' });
  await caughtUp();
  await app.close();
  await memory.close();
  expect(seen.sort()).toEqual(['a', 'b', 'saga a', 'saga b']);
}, 240_000);
`;

/** Prints the status of a health route while its check is up, and while it is down. */
const healthProgram = `
import { Controller, Get, Module } from '@nestjs/common';
import { APP_FILTER, NestFactory } from '@nestjs/core';
import { HealthCheck, HealthCheckService, TerminusModule } from '@nestjs/terminus';
import { MetadataClientModule, MetadExceptionFilter } from '@metad/client/nest';
import { MetadHealthIndicator } from '@metad/client/nest/health';
import { MemoryMetad } from '@metad/client/testing';

async function main() {
  const memory = new MemoryMetad();
  const cache = (await memory.client('prod')).cache('tenant');
  await cache.ready();

  @Controller()
  class Health {
    constructor(private readonly health: HealthCheckService, private readonly metad: MetadHealthIndicator) {}

    @Get()
    @HealthCheck()
    check() {
      return this.health.check([() => this.metad.pingCheck('metad', { timeoutMs: 240_000 }), () => this.metad.checkCache('tenants', cache)]);
    }
  }
  @Module({
    imports: [TerminusModule, MetadataClientModule.forRoot({ namespace: 'prod', ...memory.wire })],
    controllers: [Health],
    providers: [MetadHealthIndicator, { provide: APP_FILTER, useClass: MetadExceptionFilter }],
  })
  class Application {}

  const app = await NestFactory.create(Application, { logger: false, abortOnError: false });
  await app.listen(0, '127.0.0.1');
  const print = async () => {
    const response = await fetch(await app.getUrl());
    const { info, error } = (await response.json()) as { info: object; error: object };
    console.log(response.status + ' up: ' + Object.keys(info) + '; down: ' + Object.keys(error));
  };
  await print();
  await cache.close();
  await print();
  await app.close();
  await memory.close();
}
void main();
`;

/** Compiler options of Nest 10 and early Nest 11, whose module resolution ignores `exports`. */
export const commonJs = { ...common, module: 'commonjs', target: 'ES2021' };
export const nodeNext = {
  ...common,
  module: 'nodenext',
  moduleResolution: 'nodenext',
  target: 'ES2023',
  esModuleInterop: true,
  isolatedModules: true,
  types: ['node'],
};
const jestConfig = {
  moduleFileExtensions: ['js', 'json', 'ts'],
  rootDir: 'src',
  testRegex: '.*\\.spec\\.ts$',
  transform: { '^.+\\.(t|j)s$': 'ts-jest' },
  testEnvironment: 'node',
};

function write(folder: string, manifest: object, compilerOptions: object): void {
  const config = { compilerOptions, include: ['src'] };
  mkdirSync(join(folder, 'src'));
  writeFileSync(join(folder, 'package.json'), JSON.stringify({ private: true, ...manifest }));
  writeFileSync(join(folder, 'tsconfig.json'), JSON.stringify(config));
  writeFileSync(join(folder, 'src/application.ts'), application);
}

/** Creates a project whose dependencies are installed from the registry. */
function projectOf(packed: PackedClient, versions: readonly string[], options: object): string {
  const folder = packed.newEmptyFolder();
  write(folder, { jest: jestConfig }, { ...commonJs, ...options });
  const always = ['reflect-metadata@0.2', 'rxjs@7', '@types/node@20', packed.tarball];
  npmInstall(folder, ...versions, ...always);
  return folder;
}

/** Type-checks the project, by default with its own compiler, and returns the output. */
const check = (folder: string, compiler = folder): string =>
  runIn(folder, process.execPath, [join(compiler, 'node_modules/typescript/bin/tsc'), '--noEmit']);

export function nestProjectsChapter(packed: () => PackedClient): void {
  describe('the client package in a Nest project', () => {
    it('type-checks with Nest 10 without strict mode, and runs in its default Jest setup', () => {
      const nest = ['common', 'core', 'cqrs', 'testing'].map((name) => `@nestjs/${name}@10`);
      const tools = ['typescript@5.1', 'jest@29', 'ts-jest@29.1', '@types/jest@29'];
      const folder = projectOf(packed(), [...nest, ...tools], { strictNullChecks: false });
      expect(check(folder)).toBe('');
      writeFileSync(join(folder, 'src/application.spec.ts'), test);
      writeFileSync(join(folder, 'src/election.spec.ts'), electionTest);
      writeFileSync(join(folder, 'src/subscriptions.spec.ts'), subscriptionsTest);
      runIn(folder, process.execPath, ['node_modules/jest/bin/jest.js']);
    });

    it('type-checks with Nest 11', () => {
      const versions = ['@nestjs/common@11', 'typescript@5.7'];
      expect(check(projectOf(packed(), versions, { strict: true }))).toBe('');
    });

    it.each([
      [10, 10],
      [10, 11],
      [11, 11],
      [11, 12],
      [12, 12],
    ])('reports its health with Nest %d and terminus %d', (nest, terminus) => {
      const names = ['common', 'core', 'platform-express'].map((name) => `@nestjs/${name}@${nest}`);
      const versions = [...names, `@nestjs/terminus@${terminus}`, 'typescript@5.9'];
      // The declarations of terminus import its optional dependencies.
      const options = { ...(terminus === 12 && nodeNext), strict: true, skipLibCheck: true };
      const folder = projectOf(packed(), versions, options);
      writeFileSync(join(folder, 'src/health.ts'), healthProgram);
      runIn(folder, process.execPath, ['node_modules/typescript/bin/tsc']);
      expect(runIn(folder, process.execPath, ['dist/health.js'])).toBe(
        '200 up: metad,tenants; down: \n503 up: metad; down: tenants\n',
      );
    });

    it('type-checks with Nest 12, as CommonJS and as an ES module', () => {
      const nest = ['@nestjs/common', 'rxjs', 'reflect-metadata', '@types/node'];
      const folder = packed().newFolder(...nest);
      write(
        folder,
        { type: 'commonjs' },
        { ...nodeNext, strict: true, strictPropertyInitialization: false },
      );
      writeFileSync(join(folder, 'src/module.mts'), application);
      expect(check(folder, repository)).toBe('');
    });
  });
}
