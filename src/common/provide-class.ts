import type { FactoryProvider, InjectionToken } from '@nestjs/common';

/** Provides a class that has no decorators, such as one of a library. `inject` lists its constructor's arguments. */
export const provideClass = (
  type: new (...parameters: never[]) => object,
  inject: InjectionToken[],
): FactoryProvider => ({
  provide: type,
  inject,
  useFactory: (...parameters: never[]) => new type(...parameters),
});
