/**
 * What a request does to references. Nothing is stored or locked at a target. A request that gains a
 * reference and one that deletes its target both prepare their own change first, and then *probe* the
 * other side, so at least one of them sees the other.
 *
 * A gain needs no probe if it has a *witness*: a record of the same partition that had the reference
 * before the entry, and is not losing it in an open part.
 *
 * The deletion that begins a cascade counts the references of the target's own descendants as lost,
 * because the cascade deletes those records. They are no witnesses afterwards. A descendant that the
 * cascade does not reach, because a record in between is missing, keeps the target from being removed.
 */

/** A target in the namespace of the request. */
export interface TargetName {
  readonly kind: string;
  readonly id: string;
}

export interface StepTarget extends TargetName {
  /** The position of the step, if the request has steps. */
  readonly at?: number;
}

export interface RequiredTarget extends StepTarget {
  readonly by: readonly string[];
  readonly hasWitness: boolean;
}

/** The numbers of records that gain and lose one reference to the target `id`. */
export interface ReferenceChange {
  /** The `CountedReference.name`. */
  readonly reference: string;
  readonly id: string;
  readonly gained: number;
  readonly lost: number;
}

/** Compares the records before and after all steps of a part, so the order of the steps is free. */
export interface ReferenceEffects {
  /** The generation of the kinds under which the steps ran. */
  readonly generation: number;
  readonly changes: readonly ReferenceChange[];
  /** The targets of the gained references. */
  readonly required: readonly RequiredTarget[];
  readonly created: readonly TargetName[];
  /** The records of target kinds that the steps delete, or begin to delete. */
  readonly deleted: readonly StepTarget[];
}

export const targetName = ({ kind, id }: TargetName): string => `${kind}/${id}`;

export const needsProbes = (effects: ReferenceEffects | undefined): boolean =>
  effects !== undefined &&
  (effects.deleted.length > 0 || effects.required.some(({ hasWitness }) => !hasWitness));
