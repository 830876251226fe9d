// The installed client is CommonJS and requires Nest. Jest refuses that as a cycle if the suite
// imports Nest too, unless Nest has already been loaded.
import util from 'node:util';
import '@nestjs/common';
import '@nestjs/core';
import '@nestjs/cqrs';

// `@nestjs/cqrs` 10.0 calls this function, which Node 20 has, but the Node 24 of these runs lacks.
util.isFunction ??= (value) => typeof value === 'function';
