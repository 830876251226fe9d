import { parse } from 'yaml';
import { parseKindDeclaration } from '@metad/kinds/rules';
import { generateCqrsClasses } from '@metad/metactl/kinds/cqrs-classes.js';
import { build, filesOf, gpuPoolYaml } from './guide-snippets.js';
import type { PackedClient } from './packed-client.js';

/**
 * Combines the modules of the Nest reference, and adds a subscription that copies a snapshot to a table
 * without a key. With HANG set, that subscription stops in the middle of the snapshot.
 */
const MAIN = `
import { Controller, Get, Module, Param } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { CommandBus, EventsHandler } from '@nestjs/cqrs';
import { TypeOrmModule } from '@nestjs/typeorm';
import { MetadataEventsModule, RecordFound, ReleaseResource } from '@metad/client/cqrs';
import { repositoryInCheckpointTransaction, ResourceView, TypeOrmCheckpointStore } from '@metad/client/typeorm';
import { DataSource } from 'typeorm';
import { AppModule } from './app.module.js';
import { Arrivals, ArrivalsModule } from './arrivals.module.js';
import { BillingModule } from './billing.module.js';
import { CleanupModule } from './cleanup.module.js';
import { NodeLoad } from './node-load.js';
import { Assignments } from './assignments.js';
import { PoolsModule } from './pools.module.js';
import { ReportsModule } from './reports.module.js';
import { SubscriptionsController } from './subscriptions.controller.js';

@EventsHandler(RecordFound)
class CopyRecords {
  private count = 0;
  constructor(private readonly database: DataSource) {}

  async handle({ record }: RecordFound) {
    const repository = repositoryInCheckpointTransaction(this.database.getRepository(Arrivals));
    await repository.query('INSERT INTO copied VALUES ($1)', [record.id]);
    if (++this.count === 3 && process.env.HANG) await new Promise(() => console.log('hanging'));
  }
}

@Controller()
class TestController {
  constructor(private readonly assignments: Assignments, private readonly load: NodeLoad, private readonly database: DataSource) {}

  @Get('node/:id')
  nodeOf(@Param('id') id: string) {
    return this.assignments.nodeOf('acme', id);
  }

  @Get('load/:node')
  count(@Param('node') node: string) {
    return this.load.count(node);
  }

  @Get('outside')
  outside() {
    return repositoryInCheckpointTransaction(this.database.getRepository(Arrivals)).count();
  }
}

const copy = MetadataEventsModule.forRootAsync({
  inject: [DataSource],
  useFactory: (database: DataSource) => ({
    name: 'copy', namespace: 'stock', from: 'snapshot', checkpoints: new TypeOrmCheckpointStore(database),
  }),
});

@Module({
  imports: [AppModule, ReportsModule, ArrivalsModule, BillingModule, CleanupModule, PoolsModule, copy, TypeOrmModule.forFeature([ResourceView])],
  controllers: [SubscriptionsController, TestController],
  providers: [NodeLoad, Assignments, CopyRecords],
})
class RootModule {}

async function main() {
  process.chdir(process.env.FOLDER!);
  const app = await NestFactory.create(RootModule, { logger: ['warn', 'error'] });
  app.get(CommandBus).subscribe((command) => command instanceof ReleaseResource && console.log('saga ran'));
  await app.enableShutdownHooks().listen(0, '127.0.0.1');
  console.log('listening on ' + (await app.getUrl()));
}
void main();
`;

/** The changes that the guide describes in prose, and an id for each instance on one host. */
const EDITS = [
  [
    'app.module.ts',
    'MetadataCqrsModule.forRoot()',
    'MetadataCqrsModule.forRoot({ kinds })',
    "import { kinds } from './metad-kinds.js';",
  ],
  [
    'reports.module.ts',
    '[ReportMoves]',
    '[ReportMoves, ReportPools]',
    "import { ReportPools } from './gpu-pools.js';",
  ],
  [
    'arrivals.module.ts',
    'entities: [',
    'entities: [ResourceView, ',
    "import { ResourceView } from '@metad/client/typeorm';",
  ],
  ['billing.module.ts', 'hostname()', 'process.env.INSTANCE', ''],
] as const;

/** Installs and compiles the application, and returns its folder. */
export function buildGuideApplication(packed: PackedClient): string {
  const nest = ['common', 'core', 'cqrs', 'typeorm', 'platform-express'].map(
    (name) => `@nestjs/${name}`,
  );
  const folder = packed.newFolder(
    ...nest,
    'typeorm',
    'pg',
    'rxjs',
    'reflect-metadata',
    '@types/node',
  );
  const files = filesOf('docs/guides/nest.md');
  for (const [name, before, after, imports] of EDITS) {
    if (!files[name]?.includes(before)) throw new Error(`the guide's ${name} lacks ${before}`);
    files[name] = `${imports}\n${files[name].replace(before, after)}`;
  }
  const code = MAIN + Object.values(files).join('');
  const unused = Object.keys(files).filter((name) => !code.includes(`./${name.slice(0, -3)}.js`));
  if (unused.length > 0) throw new Error(`the application does not import ${unused.join(', ')}`);
  const classes = generateCqrsClasses([parseKindDeclaration(parse(gpuPoolYaml()), [])]);
  build(folder, 'commonjs', { ...files, 'main.ts': MAIN, 'metad-cqrs.ts': classes });
  return folder;
}
