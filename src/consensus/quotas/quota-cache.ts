import { Inject, Injectable } from '@nestjs/common';
import { effectiveQuotas, type NamespaceQuota } from '@metad/state-machine';
import { PartitionDirectory } from '../state/partition-directory.js';

/** Holds this node's copy of the namespace quotas, which the system partition stores. */
@Injectable()
export class QuotaCache {
  private known = effectiveQuotas({});

  constructor(@Inject(PartitionDirectory) directory: Pick<PartitionDirectory, 'onChange'>) {
    directory.onChange((state) => void (this.known = effectiveQuotas(state)));
  }

  /**
   * Returns a namespace's quota. The object is cached until a quota changes, so this is cheap
   * enough to call for every command.
   */
  of(namespace: string): NamespaceQuota {
    return this.known.own.get(namespace) ?? this.known.usual;
  }

  /** Returns true if a quota has been set specifically for this namespace. */
  isOwn(namespace: string): boolean {
    return this.known.own.has(namespace);
  }

  /** Returns the namespaces that have a quota of their own. */
  named(): Iterable<string> {
    return this.known.own.keys();
  }
}
