/**
 * Traps the globals that would leak real time or randomness into a simulation. They are replaced while events run and
 * restored between slices, so that the surrounding program can still use them.
 */
import { Defect } from '../../../base/assert.ts'

const trapped: readonly (readonly [object: string, names: readonly string[]])[] = [
  ['Date', ['now']],
  ['Math', ['random']],
  ['performance', ['now']],
  ['crypto', ['getRandomValues', 'randomUUID']],
  ['', ['setTimeout', 'setInterval', 'setImmediate', 'queueMicrotask', 'fetch']],
]

let depth = 0

/** Replaces each trapped function with one that throws a `Defect`. The returned function restores them. */
export function trapGlobals(): () => void {
  depth += 1
  if (depth > 1)
    return () => {
      depth -= 1
    }
  const undo: (() => void)[] = []
  for (const [objectName, names] of trapped) {
    const object: unknown = objectName === '' ? globalThis : Reflect.get(globalThis, objectName)
    if (typeof object !== 'object' && typeof object !== 'function') continue
    if (object === null) continue
    for (const name of names) undo.push(trap(object, name, objectName))
  }
  return () => {
    depth -= 1
    for (const restore of undo) restore()
  }
}

function trap(object: object, name: string, objectName: string): () => void {
  const before = Object.getOwnPropertyDescriptor(object, name)
  Object.defineProperty(object, name, {
    configurable: true,
    writable: true,
    value: () => {
      throw new Defect(
        `${objectName === '' ? '' : `${objectName}.`}${name} was called in a simulation`,
      )
    },
  })
  return () => {
    if (before === undefined) Reflect.deleteProperty(object, name)
    else Object.defineProperty(object, name, before)
  }
}
