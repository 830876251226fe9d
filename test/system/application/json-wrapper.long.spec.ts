import { fileURLToPath } from 'node:url';
import { afterEach, describe, expect, it } from '@jest/globals';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';

const program = fileURLToPath(new URL('../../fixtures/json-wrapper-node.mjs', import.meta.url));
const memoKind = {
  kind: 'memo',
  about: 'A memo',
  key: ['name'],
  fields: { text: { type: 'text' } },
};
const memo = { name: 'first', text: 'as sent' };

let cluster;
afterEach(() => cluster?.close());

const describeProcess = async () => (await fetch(`${cluster.httpOf('n1')}/process`)).json();

describe('serve()', () => {
  it('sets the umask, and leaves JSON.parse alone', async () => {
    cluster = await TestCluster.start({ program });
    expect(await describeProcess()).toEqual({ parsed: 'as sent', isReplaced: false, umask: 0o077 });
  });

  it.each(['before the import', 'before serve()', 'after serve()'])(
    'keeps a wrapper of JSON.parse that was installed %s, and decides no entry with it',
    async (WRAP_JSON) => {
      cluster = await TestCluster.start({ program, database: true, env: { WRAP_JSON } });
      expect(await describeProcess()).toMatchObject({ parsed: 'wrapped' });
      await cluster.admin('_any', 'kind.apply', { written: memoKind });
      await cluster.settled();
      const memos = cluster.client.kind(memoKind);
      await memos.put(memo);
      expect((await memos.get('first')).data).toEqual(memo);

      await cluster.kill('n1');
      await cluster.start('n1');
      await cluster.settled();
      expect((await memos.get('first')).data).toEqual(memo);
      expect(await cluster.rows('n1', 'SELECT name, text FROM memo')).toEqual([memo]);
    },
  );
});
