/** The operations during which V8 compiles the path. They are not counted. */
export const WARM_UP_OPERATIONS = 20_000;

export const MEASURED_OPERATIONS = 20_000;

/** A program always prepares this many operations, however few it executes. */
export const PREPARED_OPERATIONS = WARM_UP_OPERATIONS + MEASURED_OPERATIONS;

/** Returns the number of operations that this program is to execute, which is its first argument. */
export const operationsToExecute = (): number => Number(process.argv[2] ?? PREPARED_OPERATIONS);
