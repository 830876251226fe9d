// `@nestjs/cqrs` 10.0 calls this function, which Node 20 has, but Node 24 lacks.
require('node:util').isFunction ??= (value) => typeof value === 'function';
