import { inspect } from 'node:util';

/**
 * Makes the instances of a class show only its name when they are logged or serialized. A class needs this
 * if applications hold its instances, and these lead to a TypeORM data source, which shows its password.
 */
export function makeOpaque({ name, prototype }: { name: string; prototype: object }): void {
  const describe = { value: (): string => `[${name}]` };
  Object.defineProperties(prototype, { [inspect.custom]: describe, toJSON: describe });
}
