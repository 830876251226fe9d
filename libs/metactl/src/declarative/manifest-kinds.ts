import type { KindDeclaration } from '@metad/kinds';
import { toKebabCase } from '../kinds/from-crd/convert.js';
import { isBuiltInKind } from '../session/kind-declaration-resolver.js';
import { DocumentError, type RecordDocument } from './record-document.js';

const typeOf = ({ kind, apiGroup }: RecordDocument): string => `${kind}.${apiGroup}`;

/** Finds the kinds of the Kubernetes manifests in one input, by the names that `from-crd` gives. */
export class ManifestKinds {
  /** The Kubernetes type for which each kind was found. */
  private readonly typeByKind = new Map<string, string>();
  private readonly hasOneType: boolean;

  /** `given` names the kind of the input's only type, or else of the type that has no kind. */
  constructor(
    documents: readonly RecordDocument[],
    private readonly lookUp: (name: string) => Promise<KindDeclaration | null>,
    private readonly given?: string,
  ) {
    const manifests = documents.filter(({ apiGroup }) => apiGroup !== undefined);
    this.hasOneType = new Set(manifests.map(typeOf)).size === 1;
  }

  /** Throws `DocumentError` if there is no such kind, or if it belongs to another type. */
  async find(manifest: RecordDocument): Promise<KindDeclaration> {
    const names = this.candidateNames(manifest);
    const type = typeOf(manifest);
    let foreign: KindDeclaration | undefined;
    for (const name of names) {
      const kind = await this.lookUp(name);
      if (kind?.kind !== name || isBuiltInKind(kind)) continue;
      if (kind.apiGroup !== undefined && kind.apiGroup !== manifest.apiGroup) {
        foreign = kind;
        continue;
      }
      const first = this.typeByKind.get(name) ?? type;
      this.typeByKind.set(name, first);
      if (first === type) return kind;
      throw new DocumentError('kind', `${type} and ${first} cannot both be the kind ${name}`);
    }
    if (foreign !== undefined) {
      throw new DocumentError(
        'apiVersion',
        `has the group ${manifest.apiGroup}, but the kind ${foreign.kind} belongs to ${foreign.apiGroup}`,
      );
    }
    throw new DocumentError(
      'kind',
      `there is no custom kind ${names.at(-1)}; convert its CRD with metactl kind from-crd, or name the kind with --manifest-kind`,
    );
  }

  private candidateNames({ kind, apiGroup = '' }: RecordDocument): string[] {
    const plain = toKebabCase(kind);
    const derived = [`${toKebabCase(apiGroup.replace(/\..*/, ''))}-${plain}`, plain];
    if (this.given === undefined) return derived;
    return this.hasOneType ? [this.given] : [...derived, this.given];
  }
}
