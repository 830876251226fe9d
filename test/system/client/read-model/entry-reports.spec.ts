// What metactl shows of skipped commands and outside tables, through a real node.
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { EventsHandler } from '@nestjs/cqrs';
import { MetadClient } from '@metad/client';
import { ResourceAssigned } from '@metad/client/cqrs';
import { ReadModel } from '@metad/client/read-model';
import { TestCluster } from '../../../fixtures/cluster/test-cluster.js';
import { eventually, patienceMs } from '../../../fixtures/eventually.js';
import { Assignment, untilState, useModelRig } from './model-rig.js';

@ReadModel({ name: 'moves', version: 1, entities: [Assignment], needs: 'history' })
@EventsHandler(ResourceAssigned)
class Moves {
  async handle({ change: { id }, data: { node }, isReplay }, tables) {
    tables.put(Assignment, { id, node, count: 1 });
    // A job that writes outside the model's schema fails.
    if (!isReplay) await (await tables.manager()).query('INSERT INTO mail DEFAULT VALUES');
  }

  onErased() {}
}

const rig = useModelRig();
let cluster: TestCluster;

beforeAll(async () => void (cluster = await TestCluster.start({})));
afterAll(() => cluster.close());

it('metactl names the records of a skipped command, and the outside tables', async () => {
  const subjectPrefix = cluster.broker.prefix;
  const options = { namespace: 'prod', subjectPrefix, timeoutMs: patienceMs };
  const client = (rig.client = await MetadClient.over(cluster.nats, options));
  const metactl = async (line: string) =>
    (await cluster.metactl(['read-model', ...line.split(' '), '-n', 'prod'])).out;
  await rig.sql('CREATE TABLE mail (id serial)');
  const connection = { servers: cluster.broker.url, subjectPrefix };
  const moves = await rig.start(Moves, { connection });
  await untilState(moves, 'following');
  await moves.waitFor(await rig.assign('a@1'));
  await eventually('the list names the table', async () =>
    /following.*public\.mail/.test(await metactl('list')),
  );

  const assign = (resourceId, node) => ({
    command: 'AssignResource',
    data: { tenantId: 't', resourceId, node },
  });
  await client.batch([assign('b', '1'), assign('c', 'much-too-long')]);
  await untilState(moves, 'failing');
  expect(await metactl('skip moves')).toMatch(/skipped +resource t\/b, resource t\/c\n/);
  await untilState(moves, 'following');
  expect(await metactl('verify moves')).toMatch(/first skipped +resource t\/b, resource t\/c\n/);
  await rig.stop(moves);
  await client.close();
});
