/**
 * Loads a format's library when its first serde is created, so that programs without schemas do not pay for it at
 * startup.
 */
import { createRequire } from 'node:module'

/** Returns the package's exports. It uses `require`, because serdes are synchronous. */
export function loadLibrary(name: string): unknown {
  try {
    return createRequire(import.meta.url)(name)
  } catch (cause) {
    const hint = 'a bundled program needs it installed next to the bundle'
    throw new Error(`the package ${name} cannot be loaded: ${hint}`, { cause })
  }
}
