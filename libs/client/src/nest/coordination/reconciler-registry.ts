import { Injectable, type Type } from '@nestjs/common';
import type { RunningReconciler } from '../../reconcile/reconciler-types.js';

/** Gives health checks and tests access to the reconcilers that `@Reconciler` has started. */
@Injectable()
export class ReconcilerRegistry {
  private readonly byClass = new Map<unknown, RunningReconciler>();

  /** Returns the reconciler of a provider's class. Throws before the application has started. */
  get(providerClass: Type): RunningReconciler {
    const reconciler = this.byClass.get(providerClass);
    if (reconciler !== undefined) return reconciler;
    throw new Error(
      `${providerClass.name} is not a provider with @Reconciler, or the application has not started`,
    );
  }

  add(provider: object, reconciler: RunningReconciler): void {
    this.byClass.set(provider.constructor, reconciler);
  }
}
