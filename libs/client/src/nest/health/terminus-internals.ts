/**
 * All code that depends on private parts of `@nestjs/terminus`, which the client does not import.
 *
 * Terminus 10 takes every returned result for a success, even one with the status `down`, and expects an
 * error instead. Terminus 12 answers such an error with status 500. No one form suits both, so the
 * application's terminus is asked how it treats a result. Its executor is private, but unlike the public
 * service it logs nothing. The shape of terminus 10 no longer changes, so an unknown shape is a later one.
 */
import { DiscoveryService, type ModulesContainer } from '@nestjs/core';
import { describeProvider, isObject } from '@metad/foundation';

interface Executor {
  execute?(indicators: (() => object)[]): Promise<unknown>;
}

/** Returns true if the application's terminus recognizes a failed check only by an error. */
export async function needsThrownFailures(modules: ModulesContainer): Promise<boolean> {
  const executor = new DiscoveryService(modules)
    .getProviders()
    .map(describeProvider)
    .find(({ token }) => typeof token === 'function' && token.name === 'HealthCheckExecutor')
    ?.instance as Executor | undefined;
  const result = await executor?.execute?.([() => ({ probe: { status: 'down' } })]);
  return isObject(result) && isObject(result['info']) && 'probe' in result['info'];
}

/** Returns an error that terminus 10 takes for its `HealthCheckError`. */
export const healthCheckError = (message: string, causes: object): Error =>
  Object.assign(new Error(message), { isHealthCheckError: true, causes });
