import { describe, expect, it } from '@jest/globals';
import { LifecycleHooks } from './lifecycle-hooks.js';

const stop = async () => undefined;

describe('LifecycleHooks', () => {
  it('lists the hooks in start order, whatever the order in which they were added', () => {
    const hooks = new LifecycleHooks();
    for (const name of ['http', 'watch', 'projection', 'events', 'memory', 'audit'] as const) {
      hooks.add({ name, stop });
    }
    const names = hooks.all.map(({ name }) => name);
    expect(names).toEqual(['events', 'audit', 'watch', 'memory', 'projection', 'http']);
  });

  it('omits a hook that was not added, and rejects one that is added twice', () => {
    const hooks = new LifecycleHooks();
    hooks.add({ name: 'watch', stop });
    expect(() => hooks.add({ name: 'watch', stop })).toThrow('a lifecycle hook is added only once');
    expect(hooks.all).toEqual([{ name: 'watch', stop }]);
  });
});
