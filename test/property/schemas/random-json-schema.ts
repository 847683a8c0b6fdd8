/** Generates a JSON Schema in the spelling of one draft, with a value that matches it and one that does not. */
import { type Random } from '../../../src/base/random.ts'
import { pick } from './random-protobuf.ts'

export const drafts = [4, 6, 7, 2019, 2020] as const

interface Sample {
  readonly schema: object
  readonly valid: unknown
  readonly invalid: unknown
}

export interface JsonCase extends Sample {
  readonly schema: Readonly<Record<string, unknown>>
  readonly imports: Readonly<Record<string, object>>
}

const uriOf = (draft: number): string =>
  draft <= 7
    ? `http://json-schema.org/draft-0${draft}/schema#`
    : `https://json-schema.org/draft/${draft}-${draft === 2019 ? '09' : '12'}/schema`

function leavesOf(draft: number): readonly Sample[] {
  const above = draft === 4 ? { minimum: 0, exclusiveMinimum: true } : { exclusiveMinimum: 0 }
  const later = [
    { schema: { const: 'é' }, valid: 'é', invalid: 'e' },
    { schema: { type: 'array', contains: { type: 'null' } }, valid: [1, null], invalid: [1] },
  ]
  return [
    { schema: { type: 'number', ...above }, valid: 0.1, invalid: 0 },
    { schema: { type: 'integer', multipleOf: 3 }, valid: -9, invalid: 10 },
    {
      schema: { type: 'string', pattern: '^\\d{3}\\-\\d{4}$' },
      valid: '555-0100',
      invalid: '5550100',
    },
    { schema: { type: 'string', maxLength: 2 }, valid: '😀ü', invalid: 'tea' },
    { schema: { type: 'string', format: 'date', default: null }, valid: '2030-01-31', invalid: 5 },
    { schema: { enum: [null, { a: [1] }] }, valid: { a: [1] }, invalid: { a: [2] } },
    { schema: { type: ['boolean', 'null'] }, valid: null, invalid: 0 },
    ...(draft >= 6 ? later : []),
  ]
}

/** The values are objects. The invalid one differs in the property `payload`. `name` makes the import names unique. */
export function randomJsonSchema(random: Random, draft: number, name: string): JsonCase {
  const [idKey, definitionsKey] = [draft === 4 ? 'id' : '$id', draft <= 7 ? 'definitions' : '$defs']
  const imports: Record<string, object> = {}
  const sampleOf = (definitions: Record<string, object>, depth: number): Sample => {
    if (depth === 0) return pick(random, leavesOf(draft))
    const kind = random.below(7)
    const own: Record<string, object> = kind === 0 ? {} : definitions
    const { schema, valid, invalid } = sampleOf(own, depth - 1)
    const wrapped = (outer: object, wrap = (value: unknown) => value): Sample => ({
      schema: outer,
      valid: wrap(valid),
      invalid: wrap(invalid),
    })
    if (kind === 0) {
      const path = `${name}-${Object.keys(imports).length}.json`
      imports[path] = { $schema: uriOf(draft), allOf: [schema], [definitionsKey]: own }
      return wrapped({ $ref: path })
    }
    if (kind === 1) {
      const key = `d/${Object.keys(definitions).length}`
      definitions[key] = schema
      return wrapped({ $ref: `#/${definitionsKey}/${key.replace('/', '~1')}` })
    }
    if (kind === 2) return wrapped({ type: 'array', items: schema }, (value) => [value])
    if (kind === 3) {
      const tuple =
        draft === 2020
          ? { prefixItems: [{}, schema], items: false }
          : { items: [{}, schema], additionalItems: false }
      return wrapped(tuple, (value) => [0, value])
    }
    if (kind === 4)
      return wrapped({ oneOf: [schema, { enum: ['other'] }].slice(0, 1 + random.below(2)) })
    const key = pick(random, ['id', 'constructor', '$ref', 'größe'])
    return wrapped(
      { properties: { [key]: schema, toString: { type: 'null' } }, required: [key] },
      (value) => ({ [key]: value }),
    )
  }
  const definitions: Record<string, object> = {}
  const { schema, valid, invalid } = sampleOf(definitions, random.below(5))
  const root = {
    $schema: uriOf(draft),
    ...(Object.keys(imports).length === 0 && { [idKey]: `https://example.com/${name}.json` }),
    title: name,
    type: 'object',
    properties: { payload: schema },
    [definitionsKey]: definitions,
  }
  return { schema: root, imports, valid: { payload: valid }, invalid: { payload: invalid } }
}
