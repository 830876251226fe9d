import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { KnownKinds } from '../../../src/consensus/state/known-kinds.js';
import { eventually, patienceMs } from '../../fixtures/eventually.js';
import { OwnPostgres } from '../../fixtures/own-postgres.js';
import { ProjectedNode } from '../../fixtures/projection/projected-node.js';

const kinds = new KnownKinds();
let postgres: OwnPostgres;
let node: ProjectedNode;

beforeAll(async () => {
  postgres = await OwnPostgres.start();
  node = new ProjectedNode({ url: postgres.url, kinds });
});
afterAll(async () => {
  await node.dispose();
  await postgres.close();
});

const shown = () =>
  eventually('the kinds are shown', () => node.projections.shows(kinds.now, patienceMs));

function apply(generation: number, fields: object): Promise<boolean> {
  const written = { kind: 'rack', about: 'Racks', key: ['rack'], fields };
  const applied = [{ kind: 'rack', written, generation, since: 1 }];
  kinds.learn({ kinds: { generation, applied } });
  return shown();
}

it('a table is neither stopped nor rebuilt when a slow check opens it with an outdated declaration', async () => {
  await apply(1, {});
  const { definitions } = node.projections['projected']();
  const outdated = definitions.find(({ name }) => name === 'rack');
  const synchronizer = node.projections['running']?.kinds;
  if (!outdated || !synchronizer) throw new Error('the projection is not running');
  await apply(2, { tags: { type: 'list' } });
  await synchronizer.open(outdated);
  await shown();
  expect(await node.becomes('rack', { state: 'live' })).toMatchObject({ version: 2 });
});
