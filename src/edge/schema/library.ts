/** Loads the library of a format when its first serde is made, so that programs without schemas start as fast as ever. */
import { createRequire } from 'node:module'

/** The package's exports. Serdes are synchronous, so this is `require`. */
export function library(name: string): unknown {
  try {
    return createRequire(import.meta.url)(name)
  } catch (cause) {
    const hint = 'a bundled program needs it installed next to the bundle'
    throw new Error(`the package ${name} cannot be loaded: ${hint}`, { cause })
  }
}
