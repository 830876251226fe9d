import { mkdirSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { repository, runIn, tarballOf } from '../../../fixtures/packages.js';

/** Gives a project the packed client. A link in its parent folder supplies the repository's other packages. */
export async function unpackClient(project: string): Promise<void> {
  const client = join(project, 'node_modules/@metad/client');
  mkdirSync(client, { recursive: true });
  runIn(client, 'tar', ['-xzf', await tarballOf('client'), '--strip-components=1']);
  symlinkSync(join(repository, 'node_modules'), join(project, '../node_modules'));
}
