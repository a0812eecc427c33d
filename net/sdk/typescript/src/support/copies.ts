// A process can load several copies of the SDK, for example when a library has its own.

/** One value for all copies. Other versions use it too, so a change of its shape needs a new name. */
export function sharedByCopies<T>(name: string, value: T): T {
  return ((globalThis as Record<symbol, T>)[Symbol.for(`queen-sdk.${name}`)] ??= value)
}

const brandOf = (name: string): symbol => Symbol.for(`queen-sdk.class.${name}`)

const isErrorOfAnyCopy = (value: unknown, name: string): boolean =>
  typeof value === 'object' && value !== null && brandOf(name) in value

/** Makes `target` an instance of the SDK's error classes that `error` is an instance of. */
export function copyBrands(error: object, target: object): void {
  for (let level: object | null = error; level; level = Reflect.getPrototypeOf(level))
    for (const key of Object.getOwnPropertySymbols(level))
      if (Symbol.keyFor(key)?.startsWith(brandOf('').description!))
        Object.defineProperty(target, key, { value: true })
}

/** Makes `instanceof` accept the same error class of another copy. The keys survive minification. */
export function brandErrors(classes: Record<string, { prototype: Error }>): void {
  for (const [name, branded] of Object.entries(classes)) {
    Object.defineProperty(branded.prototype, brandOf(name), { value: true })
    Object.defineProperty(branded, Symbol.hasInstance, {
      value(this: unknown, value: unknown): boolean {
        // An application's subclass inherits this method, but must match only its own instances.
        return this === branded
          ? isErrorOfAnyCopy(value, name)
          : Function.prototype[Symbol.hasInstance].call(this, value)
      },
    })
  }
}
