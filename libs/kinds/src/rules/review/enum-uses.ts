// Finds the enums that an expression reads, and the string literals that it takes for their values.
import type { SyntaxNode } from '../expressions/cel-library.js';
import { childrenOf } from '../expressions/parse-expression.js';
import {
  itemPlace,
  memberPlace,
  type DeclaredExpression,
  type FieldPlace,
} from './declared-expressions.js';

type NodeOf<Case> = Extract<SyntaxNode['exprKind'], { case: Case }>['value'];

/** One place from which the value of a subexpression may come. */
type Origin =
  | { readonly is: 'field'; readonly place: FieldPlace }
  /** A fallback stands in for a field, as in `has(self.a) ? self.a : ''`. */
  | { readonly is: 'literal'; readonly text: string; readonly isFallback?: true }
  | { readonly is: 'list'; readonly items: Origins }
  | { readonly is: 'map'; readonly entries: readonly { key: Origins; value: Origins }[] }
  | { readonly is: 'other' };
type Origins = readonly Origin[];
type Variables = ReadonlyMap<string, Origins>;

const OTHER: Origins = [{ is: 'other' }];

// Each loop of a chain can double the origins. What exceeds these limits is not examined.
const originsMax = 512;
const comparisonsMax = 10_000;

const limited = (origins: Origins): Origins => (origins.length > originsMax ? OTHER : origins);

export interface EnumUses {
  readonly enums: readonly FieldPlace[];
  /** The literals that are compared with an enum, or stored in one, but are none of its values. */
  readonly unknownValues: readonly { readonly place: FieldPlace; readonly value: string }[];
}

export const valuesOf = ({ field }: FieldPlace): readonly string[] =>
  field.type === 'enum' ? field.values : [];

export function findEnumUses(expression: DeclaredExpression): EnumUses {
  const { root, self, target, parent, input, result } = expression;
  const tracer = new OriginTracer();
  const variables = new Map(
    Object.entries({ self, oldSelf: self, target, parent, input }).map(([name, place]) => [
      name,
      originOf(place),
    ]),
  );
  const origins = tracer.trace(root, variables);
  if (result) tracer.requireValuesOf(originOf(result), origins, true);
  return { enums: [...tracer.enums.values()], unknownValues: tracer.unknownValues };
}

class OriginTracer {
  readonly enums = new Map<string, FieldPlace>();
  readonly unknownValues: EnumUses['unknownValues'][number][] = [];
  private comparisons = 0;

  trace(node: SyntaxNode | undefined, variables: Variables): Origins {
    const origins = limited(node ? this.traceNode(node, variables) : OTHER);
    for (const place of enumsIn(origins)) this.enums.set(`${place.kind} ${place.path}`, place);
    return origins;
  }

  /** Reports the literals in `given` that the enums at the same place in `wanted` lack. */
  requireValuesOf(wanted: Origins, given: Origins, isStored = false): void {
    if ((this.comparisons += 1) > comparisonsMax) return;
    const enums = enumsIn(wanted);
    const isClosed = enums.length + literalsIn(wanted).length === wanted.length;
    const known = [...enums.flatMap(valuesOf), ...literalsIn(wanted)];
    for (const one of given) {
      if (one.is === 'list') this.requireValuesOf(itemsOf(wanted), one.items, isStored);
      for (const { key, value } of one.is === 'map' ? one.entries : [])
        this.requireValuesOf(membersOf(wanted, key), value, isStored);
      if (one.is !== 'literal' || !isClosed || known.includes(one.text)) continue;
      if (isStored || !one.isFallback)
        this.unknownValues.push(...enums.map((place) => ({ place, value: one.text })));
    }
  }

  private traceNode(syntax: SyntaxNode, variables: Variables): Origins {
    const trace = (child: SyntaxNode | undefined): Origins => this.trace(child, variables);
    const node = syntax.exprKind;
    switch (node.case) {
      case 'constExpr': {
        const { case: type, value } = node.value.constantKind;
        if (type === 'nullValue') return [];
        return typeof value === 'string' ? [{ is: 'literal', text: value }] : OTHER;
      }
      case 'identExpr':
        return variables.get(node.value.name) ?? OTHER;
      case 'selectExpr': {
        const { operand, field: text, testOnly } = node.value;
        const owner = trace(operand);
        return testOnly ? OTHER : membersOf(owner, [{ is: 'literal', text }]);
      }
      case 'listExpr':
        return [{ is: 'list', items: node.value.elements.flatMap(trace) }];
      case 'structExpr': {
        const entries = node.value.entries.map(({ keyKind, value }) => ({
          key: trace(keyKind.value as SyntaxNode),
          value: trace(value),
        }));
        return [{ is: 'map', entries }];
      }
      case 'callExpr':
        return this.traceCall(node.value.function, childrenOf(syntax).filter(Boolean).map(trace));
      case 'comprehensionExpr':
        return this.traceLoop(node.value, variables);
      case undefined:
        return OTHER;
    }
  }

  private traceLoop(loop: NodeOf<'comprehensionExpr'>, variables: Variables): Origins {
    const inner = new Map(variables)
      .set(loop.iterVar, elementsOf(this.trace(loop.iterRange, variables)))
      .set(loop.accuVar, this.trace(loop.accuInit, variables));
    return this.trace(loop.loopStep, inner);
  }

  private traceCall(
    name: string,
    [first = OTHER, second = OTHER, third = OTHER]: Origins[],
  ): Origins {
    switch (name) {
      case '_==_':
      case '_!=_':
        this.compare(first, second);
        return OTHER;
      case '@in':
        this.compare(first, elementsOf(second));
        return OTHER;
      case '_[_]':
        this.requireValuesOf(second, elementsOf(first.filter(({ is }) => is === 'map')));
        return membersOf(first, second);
      case '_?_:_': {
        const both = [...second, ...third];
        if (literalsIn(both).length === both.length) return both;
        return both.map((one) => (one.is === 'literal' ? { ...one, isFallback: true } : one));
      }
      case '_+_':
        return [...first, ...second].every(isList) ? [...first, ...second] : OTHER;
      case 'dyn':
      case 'string':
        return first;
      default:
        return OTHER;
    }
  }

  private compare(one: Origins, other: Origins): void {
    this.requireValuesOf(one, other);
    this.requireValuesOf(other, one);
  }
}

const originOf = (place: FieldPlace | null | undefined): Origins =>
  place ? [{ is: 'field', place }] : OTHER;

const enumsIn = (origins: Origins): FieldPlace[] =>
  origins.flatMap((one) =>
    one.is === 'field' && one.place.field.type === 'enum' ? one.place : [],
  );

const literalsIn = (origins: Origins): string[] =>
  origins.flatMap((one) => (one.is === 'literal' ? one.text : []));

const isList = (one: Origin): boolean =>
  one.is === 'list' || (one.is === 'field' && one.place.field.type === 'list');

const itemsOf = (origins: Origins): Origins => membersOf(origins, OTHER);

/** Returns what a loop visits and `in` searches: the items of a list, or the keys of a map. */
const elementsOf = (origins: Origins): Origins =>
  origins.flatMap((one) => {
    if (one.is === 'map') return one.entries.flatMap(({ key }) => key);
    return isList(one) ? itemsOf([one]) : OTHER;
  });

/** Returns the origins of `owner[key]`. */
function membersOf(owner: Origins, key: Origins): Origins {
  const nameOf = ([one, ...others]: Origins): string | null =>
    one?.is === 'literal' && others.length === 0 ? one.text : null;
  const name = nameOf(key);
  const members = owner.flatMap((one) => {
    if (one.is === 'list') return one.items;
    if (one.is === 'field')
      return originOf(itemPlace(one.place) ?? memberPlace(one.place, name ?? ''));
    if (one.is !== 'map') return OTHER;
    return one.entries.flatMap((entry) =>
      name === null || [name, null].includes(nameOf(entry.key)) ? entry.value : [],
    );
  });
  return limited(members);
}
