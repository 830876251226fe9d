// Finds out what a rule can give, without records. The rule is evaluated many times. Whenever an
// evaluation needs a fact that the declaration leaves open, such as the value of an enum, the presence of
// a field or the result of a comparison of numbers, it makes a choice, and a later one tries the others.
import type { SyntaxNode } from '../expressions/cel-library.js';
import { childrenOf } from '../expressions/parse-expression.js';
import { keyPath } from '../key-path.js';
import {
  itemPlace,
  memberPlace,
  type DeclaredExpression,
  type FieldPlace,
} from './declared-expressions.js';

/** The syntax nodes that all evaluations with one budget may visit. Beyond that, nothing more is reported. */
const stepsMax = 500_000;

export class StepBudget {
  steps = 0;
}

type NodeOf<Case> = Extract<SyntaxNode['exprKind'], { case: Case }>['value'];

const UNKNOWN = Symbol('unknown');

/** An error of CEL. `absent` is the path of the field whose absence has caused it, if one is named. */
class Failure {
  constructor(readonly absent: string | null) {}
}

/** An object, map or list in a record. `id` is its path, such as `target.spec`. */
class Stored {
  constructor(
    readonly id: string,
    readonly place: FieldPlace,
  ) {}
}

/** An unknown key that a loop has found in the stored map with this `id`, and its value. */
class MapKey {
  constructor(
    readonly id: string,
    readonly value: Value,
  ) {}
}

/** A list. If it is open, it may have further items, for which those in `items` stand. */
class List {
  constructor(
    readonly items: readonly Value[],
    readonly isOpen: boolean,
  ) {}
}

type Scalar = string | boolean | bigint;
type Value = Scalar | typeof UNKNOWN | Failure | Stored | MapKey | List | ReadonlyMap<Value, Value>;
type Variables = ReadonlyMap<string, Value>;

/** Returns true only if the rule provably holds for all records. */
export function neverRejects(rule: DeclaredExpression, budget?: StepBudget): boolean {
  for (const result of explore(rule, false, budget)) if (result !== true) return false;
  return true;
}

/** Returns true only if the rule provably fails for all records for which it is evaluated. */
export function neverHolds(rule: DeclaredExpression, budget: StepBudget): boolean {
  for (const result of explore(rule, false, budget))
    if (result !== false && !(result instanceof Failure)) return false;
  return true;
}

/** Returns true if the assumptions of an expression provably contradict each other. */
export const isUnreachable = (rule: DeclaredExpression, budget: StepBudget): boolean =>
  explore(rule, false, budget).next().done === true;

/** Returns the paths of the fields whose absence keeps the rule from being evaluated. */
export function findUnguardedReads(rule: DeclaredExpression): string[] {
  const paths = new Set<string>();
  for (const result of explore(rule, true))
    if (result instanceof Failure && result.absent !== null) paths.add(result.absent);
  return [...paths];
}

/** Yields the result for each combination of choices that meets the assumptions, and `UNKNOWN` if too many remain. */
function* explore(
  rule: DeclaredExpression,
  sharesItems: boolean,
  budget = new StepBudget(),
): Generator<Value> {
  const choices: Choice[] = [];
  while (budget.steps < stepsMax) {
    const evaluation = new Evaluation(choices, sharesItems);
    const result = evaluation.run(rule);
    budget.steps += evaluation.steps;
    if (result !== null) yield result;
    while (choices.at(-1)?.remaining === 0) choices.pop();
    const last = choices.at(-1);
    if (last === undefined) return;
    last.remaining -= 1;
  }
  yield UNKNOWN;
}

interface Choice {
  /** The number of options that follow the current one. */
  remaining: number;
}

class Evaluation {
  steps = 0;
  private readonly facts = new Map<string, unknown>();
  private choiceCount = 0;
  private itemCount = 0;

  /**
   * The evaluation repeats `choices`, and appends those that it adds. One item stands for all items of a
   * list. If each loop chooses its own, no result is missed. With `sharesItems`, all loops see the
   * same item, so that one loop can guard another.
   */
  constructor(
    private readonly choices: Choice[],
    private readonly sharesItems: boolean,
  ) {}

  /** Returns null if the choices contradict an assumption. */
  run({ root, self, target, parent, input, assumptions = [] }: DeclaredExpression): Value | null {
    const places = Object.entries({ self, oldSelf: self, target, parent, input });
    const variables = new Map<string, Value>(
      places.map(([name, place]) => [name, this.read(name, place)]),
    );
    const isReached = assumptions.every((one) => this.evaluateBoolean(one, variables) === true);
    return isReached ? this.evaluate(root, variables) : null;
  }

  /** Chooses one of the options. A fact with an `id` is chosen once per evaluation. */
  private choose<Option>(options: readonly Option[], id?: string): Option {
    if (id !== undefined && this.facts.has(id)) return this.facts.get(id) as Option;
    const { remaining } = (this.choices[this.choiceCount++] ??= { remaining: options.length - 1 });
    const option = options[options.length - 1 - remaining] as Option;
    if (id !== undefined) this.facts.set(id, option);
    return option;
  }

  private chooseBoolean(id?: string): boolean {
    return this.choose([false, true], id);
  }

  private read(id: string, place: FieldPlace | null | undefined): Value {
    if (!place) return UNKNOWN;
    const { field } = place;
    if (field.type === 'enum') return this.choose(field.values, id);
    if (field.type === 'boolean') return this.chooseBoolean(id);
    return field.type === 'object' || itemPlace(place) ? new Stored(id, place) : UNKNOWN;
  }

  private evaluate(syntax: SyntaxNode | undefined, variables: Variables): Value {
    this.steps += 1;
    const node = syntax?.exprKind;
    if (syntax === undefined || this.steps > stepsMax) return UNKNOWN;
    switch (node?.case) {
      case 'constExpr': {
        const { value } = node.value.constantKind;
        return isScalar(value) ? value : UNKNOWN;
      }
      case 'identExpr':
        return variables.get(node.value.name) ?? UNKNOWN;
      case 'callExpr':
        return this.evaluateCall(syntax, node.value, variables);
      case 'comprehensionExpr':
        return this.evaluateLoop(node.value, variables);
      case 'selectExpr':
        return this.withOperands(syntax, variables, ([owner = UNKNOWN]) =>
          node.value.testOnly
            ? this.has(owner, node.value.field)
            : this.member(owner, node.value.field, true),
        );
      case 'listExpr':
        return this.withOperands(syntax, variables, (items) => new List(items, false));
      case 'structExpr':
        return this.withOperands(syntax, variables, toMap);
      case undefined:
        return UNKNOWN;
    }
  }

  /** Evaluates all operands of a node. The failure of one is the failure of the node. */
  private withOperands(
    syntax: SyntaxNode,
    variables: Variables,
    apply: (operands: Value[]) => Value,
  ): Value {
    const operands: Value[] = [];
    for (const child of childrenOf(syntax).filter(Boolean)) {
      const value = this.evaluate(child, variables);
      if (value instanceof Failure) return value;
      operands.push(value);
    }
    return apply(operands);
  }

  private evaluateBoolean(syntax: SyntaxNode | undefined, variables: Variables): boolean | Failure {
    const value = this.evaluate(syntax, variables);
    return typeof value === 'boolean' || value instanceof Failure ? value : this.chooseBoolean();
  }

  private evaluateCall(syntax: SyntaxNode, call: NodeOf<'callExpr'>, variables: Variables): Value {
    const { function: name, args } = call;
    if (name === '_?_:_') {
      const test = this.evaluateBoolean(args[0], variables);
      return test instanceof Failure ? test : this.evaluate(args[test ? 1 : 2], variables);
    }
    if (name === '_&&_' || name === '_||_') {
      // An operand that decides the result absorbs the failures of the others, in any order.
      const deciding = name === '_||_';
      let failure: Failure | undefined;
      for (const arg of args) {
        const value = this.evaluateBoolean(arg, variables);
        if (value === deciding) return deciding;
        if (value instanceof Failure) failure ??= value;
      }
      return failure ?? !deciding;
    }
    return this.withOperands(syntax, variables, ([first = UNKNOWN, second = UNKNOWN]) => {
      if (name === '_[_]')
        return this.member(first, second, args[1]?.exprKind.case === 'constExpr');
      if (name === '@in') return this.contains(second, first);
      if (name === '_+_' && isList(first) && isList(second)) {
        const [one, other] = [this.elementsOf(first), this.elementsOf(second)];
        this.steps += one.items.length + other.items.length;
        if (this.steps > stepsMax) return UNKNOWN;
        return new List([...one.items, ...other.items], one.isOpen || other.isOpen);
      }
      return applyFunction(name, first, second);
    });
  }

  private evaluateLoop(loop: NodeOf<'comprehensionExpr'>, variables: Variables): Value {
    const range = this.evaluate(loop.iterRange, variables);
    if (range instanceof Failure) return range;
    const { items, isOpen } = this.elementsOf(range);
    const inner = new Map(variables).set(loop.accuVar, this.evaluate(loop.accuInit, variables));
    for (const item of items)
      inner.set(loop.accuVar, this.evaluate(loop.loopStep, inner.set(loop.iterVar, item)));
    const result = this.evaluate(loop.result, inner);
    const mayGrow = isOpen && result instanceof List && result.items.length > 0;
    return mayGrow ? new List(result.items, true) : result;
  }

  /** Returns what a loop visits: the items of a list, or the keys of a map. */
  private elementsOf(value: Value): List {
    if (value instanceof List) return value;
    if (value instanceof Map) return new List([...(value.keys() as Iterable<Value>)], false);
    const id = value instanceof Stored && this.sharesItems ? `empty ${value.id}` : undefined;
    if (this.chooseBoolean(id)) return new List([], false);
    if (!(value instanceof Stored)) return new List([UNKNOWN], true);
    const item = this.itemOf(value);
    return new List([isList(value) ? item : new MapKey(value.id, item)], true);
  }

  /** Two reads with the same known index see the same item. */
  private itemOf({ id, place }: Stored, index: Value = UNKNOWN): Value {
    const own = isScalar(index) ? String(index) : `any ${(this.itemCount += 1)}`;
    return this.read(`${id}[${this.sharesItems ? '' : own}]`, itemPlace(place));
  }

  private contains(container: Value, sought: Value): Value {
    if (!isList(container)) return this.has(container, sought);
    const { items } = this.elementsOf(container);
    if (items.length === 0) return false;
    if (![sought, ...items].every(isScalar)) return UNKNOWN;
    return items.includes(sought);
  }

  private has(owner: Value, key: Value): boolean {
    if (owner instanceof Map && isScalar(key)) return owner.has(key);
    if (!(owner instanceof Stored) || typeof key !== 'string') return this.chooseBoolean();
    const field = memberPlace(owner.place, key)?.field;
    // `has` takes the null of a `json` field for an absent value.
    if (field && field.optional !== true && field.type !== 'json') return true;
    return this.chooseBoolean(`has ${keyPath(owner.id, key)}`);
  }

  /** `isNamed` is true if the expression spells out the key. */
  private member(owner: Value, key: Value, isNamed: boolean): Value {
    if (!(owner instanceof Stored)) {
      if (!this.has(owner, key)) return new Failure(null);
      return owner instanceof Map ? ((owner.get(key) as Value | undefined) ?? UNKNOWN) : UNKNOWN;
    }
    if (key instanceof MapKey && key.id === owner.id) return key.value;
    if (typeof key !== 'string')
      return this.chooseBoolean() ? this.itemOf(owner, key) : new Failure(null);
    const id = keyPath(owner.id, key);
    if (!this.has(owner, key)) return new Failure(isNamed ? id : null);
    return this.read(id, itemPlace(owner.place) ?? memberPlace(owner.place, key));
  }
}

const isScalar = (value: unknown): value is Scalar =>
  ['string', 'boolean', 'bigint'].includes(typeof value);

const isList = (value: Value): boolean =>
  value instanceof List || (value instanceof Stored && value.place.field.type === 'list');

/** Builds a map literal from its keys and values, which alternate. */
function toMap(operands: readonly Value[]): Value {
  const keys = operands.filter((_, at) => at % 2 === 0);
  if (!keys.every(isScalar)) return UNKNOWN;
  return new Map(keys.map((key, at) => [key, operands[2 * at + 1] ?? UNKNOWN]));
}

/** The functions of two known values of one type that rules apply to enums, or to counts of them. */
const BINARY_FUNCTIONS: Readonly<Record<string, (one: Scalar, other: Scalar) => Value>> = {
  '_==_': (one, other) => one === other,
  '_!=_': (one, other) => one !== other,
  '_<_': (one, other) => one < other,
  '_<=_': (one, other) => one <= other,
  '_>_': (one, other) => one > other,
  '_>=_': (one, other) => one >= other,
  '_+_': (one, other) => (typeof one === 'bigint' ? one + BigInt(other) : UNKNOWN),
  contains: (one, other) => String(one).includes(String(other)),
  startsWith: (one, other) => String(one).startsWith(String(other)),
  endsWith: (one, other) => String(one).endsWith(String(other)),
};

function applyFunction(name: string, first: Value, second: Value): Value {
  if (name === '!_' && typeof first === 'boolean') return !first;
  if (name === 'dyn' || (name === 'string' && typeof first === 'string')) return first;
  if (name === 'size' && first instanceof List && !first.isOpen) return BigInt(first.items.length);
  if (!isScalar(first) || !isScalar(second) || typeof first !== typeof second) return UNKNOWN;
  return BINARY_FUNCTIONS[name]?.(first, second) ?? UNKNOWN;
}
