/** Compares the sorting of JSON keys with a model that sorts parsed values. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { FieldOrderCheck, withSortedFields } from '../../src/base/json-key.ts'

type Json = null | boolean | number | string | Json[] | { [name: string]: Json }
type Fields = [name: string, text: string][]

/** Writes JSON with the fields of each object in the order that `arrange` gives them. */
function write(value: Json, arrange: (fields: Fields) => Fields): string {
  if (Array.isArray(value)) return `[${value.map((item) => write(item, arrange)).join()}]`
  if (typeof value !== 'object' || value === null) return JSON.stringify(value)
  const fields: Fields = Object.entries(value).map(([name, field]) => [
    JSON.stringify(name),
    write(field, arrange),
  ])
  return `{${arrange(fields)
    .map((field) => field.join(':'))
    .join()}}`
}

const byName = (fields: Fields) =>
  fields.toSorted(([one], [other]) => Buffer.compare(Buffer.from(one), Buffer.from(other)))
const reversed = (fields: Fields) => byName(fields).toReversed()
const text = fc.string({
  unit: fc.constantFrom('😀', ...'ab1",:\\{}[] é\n'.split('')),
  maxLength: 4,
})
const { json } = fc.letrec<{ json: Json }>((tie) => ({
  json: fc.oneof(
    { maxDepth: 3 },
    fc.oneof(text, fc.integer(), fc.constant(null)),
    fc.array(tie('json'), { maxLength: 3 }),
    fc.dictionary(text, tie('json'), { maxKeys: 4 }),
  ),
}))

test('equal keys get equal bytes, and the bytes around them are kept', async () => {
  const around = fc.uint8Array({ maxLength: 8 })
  await fc.assert(
    fc.property(json, around, around, (value, before, after) => {
      const keyOf = (arrange: typeof byName) =>
        Buffer.concat([before, Buffer.from(write(value, arrange)), after])
      for (const arrange of [byName, reversed, (fields: Fields) => fields]) {
        const key = keyOf(arrange)
        expect(Buffer.from(withSortedFields(key, before.length))).toEqual(keyOf(byName))
        expect(key).toEqual(keyOf(arrange))
      }
    }),
    { numRuns: 500 },
  )
})

test('the check rejects exactly the keys that repeat earlier fields in another order', async () => {
  await fc.assert(
    fc.property(json, fc.array(json), (value, others) => {
      const check = new FieldOrderCheck()
      for (const other of [value, ...others, value])
        expect(check.conflictOf(Buffer.from(write(other, reversed)), 0)).toBeUndefined()
      const conflict = check.conflictOf(Buffer.from(write(value, byName)), 0)
      expect(conflict !== undefined).toBe(write(value, byName) !== write(value, reversed))
    }),
  )
})
