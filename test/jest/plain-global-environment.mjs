/**
 * Jest's Node environment with an ordinary global object. In Jest's own context, every lookup of a
 * name such as `Math` or `Map` passes through an interceptor and a proxy, and V8 cannot optimize it.
 */
import vm from 'node:vm';
import { fromJest } from './modules.cjs';

const { TestEnvironment } = fromJest('jest-environment-node');

export default class PlainGlobalEnvironment extends TestEnvironment {
  constructor(config, context) {
    // The base class has no option for its context. Before Node 20.18, the constant is undefined.
    const { createContext } = vm;
    vm.createContext = () => createContext(vm.constants?.DONT_CONTEXTIFY);
    try {
      super(config, context);
    } finally {
      vm.createContext = createContext;
    }
  }
}
