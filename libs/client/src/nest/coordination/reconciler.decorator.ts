import type { MetadClient, ReconcileHandler } from '../../metad-client.js';
import type {
  KindReference,
  KnownMembersOnly,
  ReconcilerOptions,
  RunningReconciler,
} from '../../reconcile/reconciler-types.js';
import { toHandlerOptions, type NamespaceOption, type OptionsSource } from './decorators.js';

export type ReconcilerDecoratorOptions<
  Kind = string,
  Watched extends readonly unknown[] = readonly string[],
> = ReconcilerOptions<Kind, Watched> & NamespaceOption;

type ReconcilerStarter = (
  client: MetadClient,
  provider: object,
  onError: ReconcilerOptions['onError'],
) => RunningReconciler;

type ResultOf<Method> = Method extends (...args: never[]) => infer Result ? Result : never;
type ResultsOf<Handler> = ResultOf<Handler[keyof Handler & keyof ReconcileHandler]>;

const RECONCILER_STARTER = Symbol('metad:reconciler-starter');

/** Marks a provider whose methods `reconcile` and `finalize` are a handler of `MetadClient.reconcile`. */
export function Reconciler<
  const Kind extends KindReference,
  const Watched extends readonly KindReference[] = [],
  Provider = never,
>(
  kind: Kind,
  source: OptionsSource<Provider, ReconcilerDecoratorOptions<Kind, Watched>>,
): <Handler extends ReconcileHandler<Kind>>(
  target: (abstract new (...args: never[]) => Handler) & KnownMembersOnly<ResultsOf<Handler>, Kind>,
) => void {
  const starter: ReconcilerStarter = (client, provider, onError) => {
    const options = typeof source === 'function' ? source(provider as Provider) : source;
    const { namespace } = options;
    return (namespace === undefined ? client : client.in(namespace)).reconcile<Kind, Watched>(
      kind,
      toHandlerOptions(options, onError),
      provider as never,
    );
  };
  return ({ name, prototype }) => {
    if (Reflect.hasOwnMetadata(RECONCILER_STARTER, prototype as object)) {
      throw new TypeError(`${name} must not have more than one @Reconciler decorator`);
    }
    Reflect.defineMetadata(RECONCILER_STARTER, starter, prototype as object);
  };
}

export const reconcilerStarterOf = (provider: object): ReconcilerStarter | undefined =>
  Reflect.getMetadata(RECONCILER_STARTER, provider) as ReconcilerStarter | undefined;
