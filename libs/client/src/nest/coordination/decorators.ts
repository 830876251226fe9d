import type { ElectionOptions } from '../../coordination/election.js';
import type { ShardWorkerOptions } from '../../coordination/shard-worker.js';
import { extendOptions, omitOption } from '../../copy.js';
import type { MetadClient } from '../../metad-client.js';

export interface NamespaceOption {
  /**
   * The namespace in which the election, the shard worker or the reconciler runs. For a reconciler with
   * `over`, it is only that of the election, and each logged error names the record's namespace. It does
   * not affect a client or a handle that is injected into the class. Default: the namespace of
   * `MetadataClientModule`.
   */
  readonly namespace?: string;
}

export type OnElectedOptions = ElectionOptions & NamespaceOption & { readonly name: string };
export type ShardHandlerOptions = ShardWorkerOptions & NamespaceOption;

/**
 * The options of a decorator, or a function that computes them from the decorated provider when the
 * application starts. The function can read the provider's injected configuration.
 */
export type OptionsSource<Provider, Options> = Options | ((provider: Provider) => Options);

/** What `MetadataCoordinationModule` supplies to start one decorated method. */
interface HandlerContext {
  readonly client: MetadClient;
  readonly provider: object;
  readonly handler: (argument: object) => Promise<void>;
  readonly onError: (error: Error) => void;
}

/** An election, a shard worker or a reconciler. */
export interface RunningHandler {
  close(): Promise<void>;
}

export type HandlerStarter = (context: HandlerContext) => RunningHandler;

const HANDLER_STARTERS = Symbol('metad:handler-starters');

/**
 * Calls the decorated method with `{ fence, held, signal }` whenever this application instance wins an
 * election. The method behaves like a handler of `MetadClient.elect`.
 */
export function OnElected(name: string, options?: Omit<OnElectedOptions, 'name'>): MethodDecorator;
export function OnElected<Provider>(
  options: OptionsSource<Provider, OnElectedOptions>,
): MethodDecorator;
export function OnElected<Provider>(
  source: string | OptionsSource<Provider, OnElectedOptions>,
  otherOptions: Omit<OnElectedOptions, 'name'> = {},
): MethodDecorator {
  return handlerDecorator<Provider, OnElectedOptions>(
    typeof source === 'string' ? extendOptions(otherOptions, { name: source }) : source,
    (client, options, handler) => client.elect(options.name, omitOption(options, 'name'), handler),
  );
}

/**
 * Calls the decorated method with `{ shard, fence, held, signal }` for each shard that this application
 * instance takes. The method behaves like a handler of `MetadClient.shards`.
 */
export function ShardHandler<Provider>(
  options: OptionsSource<Provider, ShardHandlerOptions>,
): MethodDecorator {
  return handlerDecorator<Provider, ShardHandlerOptions>(options, (client, resolved, handler) =>
    client.shards(resolved, handler),
  );
}

/** Returns one starter for each `@OnElected` or `@ShardHandler` decorator of a method. */
export const handlerStartersOf = (prototype: object, method: string): readonly HandlerStarter[] =>
  (Reflect.getMetadata(HANDLER_STARTERS, prototype, method) as HandlerStarter[] | undefined) ?? [];

/** Returns a decorator's options for the client's method. `onError` is the default error handler. */
export function toHandlerOptions<Options extends NamespaceOption & { readonly onError?: unknown }>(
  options: Options,
  onError: Options['onError'],
): Omit<Options, 'namespace'> {
  const others = omitOption(options, 'namespace');
  return options.onError === undefined || options.onError === null
    ? (extendOptions(others, { onError }) as Omit<Options, 'namespace'>)
    : others;
}

function handlerDecorator<
  Provider,
  Options extends NamespaceOption & Pick<ElectionOptions, 'onError'>,
>(
  source: OptionsSource<Provider, Options>,
  start: (
    client: MetadClient,
    options: Omit<Options, 'namespace'>,
    handler: HandlerContext['handler'],
  ) => RunningHandler,
): MethodDecorator {
  const starter: HandlerStarter = ({ client, provider, handler, onError }) => {
    const options = typeof source === 'function' ? source(provider as Provider) : source;
    const { namespace } = options;
    const namespaced = namespace === undefined ? client : client.in(namespace);
    return start(namespaced, toHandlerOptions(options, onError), handler);
  };
  return (prototype, method) => {
    if (typeof prototype === 'function' || typeof method !== 'string') {
      throw new TypeError(`${String(method)} must be a named instance method to be a handler`);
    }
    // The metadata belongs to the property, because another decorator may replace the function.
    const others = (Reflect.getOwnMetadata(HANDLER_STARTERS, prototype, method) ?? []) as unknown[];
    Reflect.defineMetadata(HANDLER_STARTERS, [...others, starter], prototype, method);
  };
}
