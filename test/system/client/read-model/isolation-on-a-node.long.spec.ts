// An operator finds the parked customers of a read model on a real node.
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { OpenApiValidator } from '../../../../src/http/openapi/testing/openapi-validator.js';
import { expectMetactl } from '../../../fixtures/cluster/layout-change.js';
import { TestCluster } from '../../../fixtures/cluster/test-cluster.js';
import { eventually } from '../../../fixtures/eventually.js';
import { describeWith, missingPostgres } from '../../../fixtures/needs.js';
import { untilState, useModelRig } from './model-rig.js';
import { assign, trailsOf, untilParked, usageModel } from './usage-model.js';

const rig = useModelRig();
let cluster: TestCluster;

async function start(namespace: string, options = {}) {
  const connection = { servers: cluster.broker.url, subjectPrefix: cluster.broker.prefix };
  const usage = await rig.start(usageModel(options), { namespace, connection });
  await usage.ready();
  return usage;
}

describeWith(missingPostgres(), 'parked events', () => {
  beforeAll(async () => {
    cluster = await TestCluster.start({ database: true });
  });
  afterAll(() => cluster?.close());

  it('are shown to an operator, who skips them and drops their version', async () => {
    const metactl = (line: string) => expectMetactl(cluster, `read-model ${line} -n fleet`);
    const http = cluster.httpOf('n1');
    await assign(cluster.client, 'acme@bad', 'acme@1', 'acme@2');
    await assign(cluster.client, 'globex@bad', 'globex@1', 'hooli@1');
    const usage = await start('fleet');
    await untilParked(usage, { acme: 3, globex: 2 });
    const time = new Date(Date.now() - 600_000).toISOString();
    await rig.sql(`UPDATE usage_v1.metad_state SET state = regexp_replace(state, '"time":"[^"]+"', '"time":"${time}"', 'g')
      WHERE name = 'live'`);

    await eventually('the health check names the customers', async () => {
      const { out, err } = await cluster.metactl(['check', 'health']);
      return /usage in fleet has parked (acme, globex|globex, acme): resource/.test(out + err);
    });
    const list = await metactl('list');
    expect(list).toMatch(/PARKED[^]*usage +1 +_all +2 +failing/);
    expect(list).toMatch(/^usage +1 +globex +2 +resource t\/db: cannot bill t\/db/m);
    const metrics = await (await fetch(`${http}/metrics`)).text();
    expect(metrics).toMatch(/^metad_read_model_parked_namespaces{.*model="usage".*} 2$/m);
    expect(metrics).toMatch(/^metad_read_model_parked_events{.*model="usage".*} 5$/m);
    const [route, request] = ['admin/_any/read-model/list', { namespace: 'fleet' }];
    const validator = new OpenApiValidator(await (await fetch(`${http}/openapi.json`)).text());
    const response = await fetch(`${http}/api/v1/${route}`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(request),
    });
    const reply = await response.json();
    expect(validator.mismatches({ route, request, reply })).toEqual([]);
    expect(JSON.stringify(reply)).toContain('"stateOfOthers":"following"');

    await expect(metactl('skip usage --parked hooli')).rejects.toThrow(/which has .*globex/);
    expect(await metactl('skip usage --parked globex')).toMatch(/namespace +globex/);
    await untilParked(usage, { acme: 3 });
    expect(await trailsOf(usage)).toEqual(['globex: 1', 'hooli: 1']);

    await rig.stop(usage);
    const next = await start('fleet', { version: 2, hooks: { isMended: true } });
    await untilState(next, 'following');
    await eventually('the former version is dropped', () =>
      metactl('drop usage --model-version 1 --yes'),
    );
    expect(await rig.sql(`SELECT FROM pg_namespace WHERE nspname ~ '^usage_v1'`)).toEqual([]);
  });
});
