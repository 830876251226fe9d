import type { MetadClient } from '@metad/client';
import { EventSubscriptions } from '@metad/client/cqrs';
import { METADATA_CLIENT } from '@metad/client/nest';
import { NestFactory } from '@nestjs/core';
import { kinds } from './metad-kinds.js';
import { StorageModule } from './storage.module.js';

const app = await NestFactory.createApplicationContext(StorageModule, { logger: ['warn'] });
const metad = app.get<MetadClient>(METADATA_CLIENT);
for (const name of ['resource', ...kinds.map(({ kind }) => kind)]) {
  const { jobId } = await metad.admin('projection.rebuild', { name });
  console.log(`${name}: ${(await metad.waitForJob(jobId)).state}`);
}
await app.get(EventSubscriptions).rebuild('placements', { wait: true });
console.log('placements: done');
await app.close();
