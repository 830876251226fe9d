import { describe, expect, it } from '@jest/globals';
import { KINDS } from '@metad/kinds/rules';
import { CommandRouter } from './command-router.js';

type Parts = ConstructorParameters<typeof CommandRouter>;

const routerAt = (featureLevel: number): CommandRouter => {
  const directory = { cluster: () => ({ featureLevel }), partitionOf: () => 3 };
  const parts = [{ now: { registry: KINDS } }, directory];
  return new CommandRouter(...(parts as unknown as Parts));
};
const setting = {
  namespace: 'prod',
  commandId: 'c',
  data: { kind: 'tenant', id: 'acme', data: null },
};

describe('SetRecord', () => {
  it('waits for its feature level, and says how to raise it', () => {
    expect(() => routerAt(1).routeSetting(setting)).toThrow(
      /from feature level 2 on, and the cluster is at 1: metactl cluster level --raise/,
    );
    expect(routerAt(2).routeSetting(setting)).toMatchObject({ command: 'SetRecord', partition: 3 });
  });

  it('is no command of any other way', () => {
    expect(() => routerAt(2).route('prod', 'SetRecord', setting)).toThrow(/no command SetRecord/);
  });
});
