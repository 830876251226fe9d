/**
 * Jest's Node environment, without two costs that Jest has no option to avoid. Each of the two
 * measures saves about a tenth of the quick set's CPU time on Node 20. Without them, the set takes
 * over three minutes there on two cores.
 */
import vm from 'node:vm';
import { disableAsyncStorages } from './async-storages.mjs';
import { fromJest } from './modules.cjs';

const { TestEnvironment } = fromJest('jest-environment-node');

export default class FastEnvironment extends TestEnvironment {
  constructor(config, context) {
    // The suite gets an ordinary global object. In Jest's own context, every lookup of a name such
    // as `Math` passes through an interceptor and a proxy, and V8 cannot optimize it. Before
    // Node 20.18, the constant is undefined.
    const { createContext } = vm;
    vm.createContext = () => createContext(vm.constants?.DONT_CONTEXTIFY);
    try {
      super(config, context);
    } finally {
      vm.createContext = createContext;
    }
  }

  async teardown() {
    await super.teardown();
    disableAsyncStorages();
  }
}
