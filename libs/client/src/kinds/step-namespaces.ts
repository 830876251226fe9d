import { invalidFieldError } from '@metad/contract';

/** The namespace for which each step was built. The protocol's steps have no namespace. */
const stepOrigins = new WeakMap<object, { readonly namespace: string; readonly origin: string }>();

/** Restricts a step to a namespace. `origin` begins the error's reason, as in `checks a lock`. */
export function bindStep<Step extends object>(step: Step, namespace: string, origin: string): Step {
  stepOrigins.set(step, { namespace, origin });
  return step;
}

export const isBoundStep = (step: object): boolean => stepOrigins.has(step);

/** Throws INVALID_ARGUMENT for a step that would act on another namespace than it was built for. */
export function checkStepNamespaces(steps: unknown, namespace: string): void {
  if (!Array.isArray(steps)) return;
  for (const [at, step] of (steps as object[]).entries()) {
    const intended = stepOrigins.get(step);
    if (intended === undefined || intended.namespace === namespace) continue;
    const reason = `${intended.origin} of the namespace ${intended.namespace}, but would run in ${namespace}`;
    throw invalidFieldError(`steps.${at}`, reason);
  }
}
