import { isObject } from '@metad/foundation';
import type { AnyKindDeclaration } from '@metad/kinds';
import { hasSteps } from '../call/call.js';
import { kindNamesOf, type KindNames } from './kind-names.js';
import { knownFieldsOf } from './known-fields.js';
import { isBoundStep } from './step-namespaces.js';

/** Supplies `knownFields` from generated declarations to the puts that no handle has built. */
export class GeneratedPuts {
  private readonly kindsByPut = new Map<string, KindNames>();

  constructor(kinds: readonly AnyKindDeclaration[]) {
    for (const kind of kinds.filter((one) => one.keepUnknownFields === true).map(kindNamesOf)) {
      for (const [name, verb] of Object.entries(kind.commands))
        if (verb === 'put') this.kindsByPut.set(name, kind);
    }
  }

  knownFieldsOf(command: string, data: unknown): string[] | undefined {
    const kind = this.kindsByPut.get(command);
    return kind && knownFieldsOf(kind, command, data);
  }

  /** Returns the data of a command, with `knownFields` in its put steps. The data need not be valid. */
  completeData<Data>(command: string, data: Data): Data {
    if (this.kindsByPut.size === 0 || !hasSteps(command) || !isObject(data)) return data;
    return 'toJSON' in data ? data : { ...data, commands: this.completeSteps(data['commands']) };
  }

  completeSteps<Steps>(steps: Steps): Steps {
    if (!Array.isArray(steps)) return steps;
    return steps.map((step: unknown) => {
      if (!isObject(step) || isBoundStep(step) || step['knownFields'] !== undefined) return step;
      const knownFields = this.knownFieldsOf(String(step['command']), step['data']);
      return knownFields === undefined ? step : { ...step, knownFields };
    }) as Steps;
  }
}
