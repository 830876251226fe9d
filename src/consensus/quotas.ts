import { Inject, Injectable } from '@nestjs/common';
import { quotasIn, type NamespaceQuota } from '@metad/state-machine';
import { PartitionDirectory } from './partition-directory.js';

/** What namespaces may take, as far as this node has applied partition 0. */
@Injectable()
export class Quotas {
  private known = quotasIn({});

  constructor(@Inject(PartitionDirectory) directory: Pick<PartitionDirectory, 'onChange'>) {
    directory.onChange((state) => void (this.known = quotasIn(state)));
  }

  /** The same object until a quota changes: cheap enough for every command. */
  of(namespace: string): NamespaceQuota {
    return this.known.own.get(namespace) ?? this.known.usual;
  }

  /** Whether somebody has said what this one may take. */
  isOwn(namespace: string): boolean {
    return this.known.own.has(namespace);
  }

  /** Namespaces with something of their own. */
  named(): Iterable<string> {
    return this.known.own.keys();
  }
}
