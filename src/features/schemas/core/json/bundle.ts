/**
 * Rewrites a JSON Schema of any draft, with the schemas that it references, as one self-contained schema of draft
 * 2020-12. The registry and the validator therefore share one interpretation of drafts, references and patterns, and
 * every schema that registers can be compiled. Annotations, unknown keywords and malformed keywords are left out.
 */
import {
  isList,
  isObject,
  type Json,
  JsonNumber,
  type JsonObject,
  printJson,
  stringsOf,
} from '../../../../base/json-value.ts'
import { quoted, SchemaError } from '../../../../base/step-budget.ts'
import {
  isSchema,
  type JsonDocument,
  type JsonSchema,
  numberKeywords,
  schemaKeywords,
  schemaLists,
  schemaMaps,
  typeNames,
} from './parse.ts'
import { unicodePatternOf } from './pattern.ts'

type Keywords = Map<string, Json>

/** The first draft that has each of the later keywords. A schema without `$schema` has those of draft 7. */
const firstDrafts: ReadonlyMap<string, number> = new Map([
  ...['const', 'contains', 'propertyNames'].map((name) => [name, 6] as const),
  ...['if', 'then', 'else'].map((name) => [name, 7] as const),
  ...['dependentRequired', 'dependentSchemas', 'minContains', 'maxContains'].map(
    (name) => [name, 2019] as const,
  ),
  ...['unevaluatedProperties', 'unevaluatedItems'].map((name) => [name, 2019] as const),
  ['prefixItems', 2020],
])
const limitKeywords = [
  ...numberKeywords,
  'exclusiveMinimum',
  'exclusiveMaximum',
  'minContains',
  'maxContains',
]

/** Returns JSON text. Throws `SchemaError` for a pattern or a reference that no validator could evaluate. */
export function bundleOf(document: JsonDocument): string {
  return printJson(new Bundler(document).bundle())
}

class Bundler {
  readonly #document: JsonDocument
  /** The targets of references, each with its key in `$defs`. */
  readonly #keys = new Map<JsonSchema, string>()

  constructor(document: JsonDocument) {
    this.#document = document
  }

  bundle(): Json {
    const root = this.#schema(this.#document.root)
    const definitions: Keywords = new Map()
    // The map grows during iteration.
    for (const [target, key] of this.#keys) definitions.set(key, this.#schema(target))
    return isObject(root) ? new Map([...root, ['$defs', definitions]]) : root
  }

  #schema(schema: Json): Json {
    if (!isObject(schema)) return schema !== false
    const { targets, dynamicTargets, draftOf } = this.#document
    const [draft, target, dynamic] = [
      draftOf(schema),
      targets.get(schema),
      dynamicTargets.get(schema),
    ]
    const ignoresSiblings = target !== undefined && draft !== undefined && draft <= 7
    const result: Keywords = new Map()
    for (const [keyword, value] of inLatestDraft(schema, draft ?? 7)) {
      const kept =
        ignoresSiblings && keyword !== 'default' ? undefined : this.#value(keyword, value)
      if (kept !== undefined) result.set(keyword, kept)
    }
    // OpenAPI's `nullable` adds null to the types.
    const types = stringsOf(result.get('type'))
    if (schema.get('nullable') === true && types.length > 0 && !types.includes('null'))
      result.set('type', [...types, 'null'])
    if (target !== undefined) result.set('$ref', this.#pointerTo(target))
    if (dynamic !== undefined) addConstraint(result, new Map([['$ref', this.#pointerTo(dynamic)]]))
    // An empty `enum` matches nothing, and the validator rejects it as a mistake.
    if (printJson(result.get('enum') ?? null) === '[]' && result.delete('enum'))
      addConstraint(result, false)
    return result
  }

  /** Returns undefined for a keyword that is left out. */
  #value(keyword: string, value: Json): Json | undefined {
    if (keyword === 'definitions' || keyword === '$defs') return undefined
    if (schemaKeywords.includes(keyword)) return isSchema(value) ? this.#schema(value) : undefined
    if (schemaLists.includes(keyword))
      return isList(value) && value.length > 0 ? value.map((one) => this.#schema(one)) : undefined
    if (
      !schemaMaps.includes(keyword) &&
      keyword !== 'dependencies' &&
      keyword !== 'dependentRequired'
    )
      return plainValue(keyword, value)
    if (!isObject(value)) return undefined
    const entries = [...value].map(([name, one]): [string, Json] => {
      const key = keyword === 'patternProperties' ? unicodePatternOf(name) : name
      const isNames = keyword === 'dependentRequired' || (keyword === 'dependencies' && isList(one))
      return [key, isNames ? stringsOf(one) : this.#schema(one)]
    })
    return new Map(entries)
  }

  #pointerTo(target: JsonSchema): string {
    const known = this.#keys.get(target)
    if (known !== undefined) return `#/$defs/${known}`
    const chain = new Set<JsonSchema>()
    for (
      let at: JsonSchema | undefined = target;
      isObject(at);
      at = this.#document.targets.get(at)
    ) {
      if (chain.has(at))
        throw new SchemaError(
          `$ref ${quoted(stringsOf([at.get('$ref') ?? null]).join(''))} leads only back to itself`,
        )
      chain.add(at)
    }
    this.#keys.set(target, String(this.#keys.size))
    return this.#pointerTo(target)
  }
}

function addConstraint(keywords: Keywords, schema: Json): void {
  const others = keywords.get('allOf')
  keywords.set('allOf', [...(isList(others) ? others : []), schema])
}

/** The keywords that count in a draft, spelled as in draft 2020-12. */
function inLatestDraft(schema: JsonObject, draft: number): Keywords {
  const keywords = new Map([...schema].filter(([name]) => (firstDrafts.get(name) ?? 0) <= draft))
  const rename = (from: string, to: string): void => {
    const value = keywords.get(from)
    keywords.delete(from)
    if (value !== undefined) keywords.set(to, value)
  }
  if (isList(keywords.get('items'))) {
    rename('items', 'prefixItems')
    rename('additionalItems', 'items')
  }
  keywords.delete('additionalItems')
  if (keywords.get('exclusiveMinimum') === true) rename('minimum', 'exclusiveMinimum')
  if (keywords.get('exclusiveMaximum') === true) rename('maximum', 'exclusiveMaximum')
  return keywords
}

/** The value of a keyword that has no subschemas. */
function plainValue(keyword: string, value: Json): Json | undefined {
  if (limitKeywords.includes(keyword))
    return value instanceof JsonNumber && Number.isFinite(Number(value.text)) ? value : undefined
  if (keyword === 'const' || keyword === 'default') return value
  if (keyword === 'enum') return isList(value) ? value : undefined
  if (keyword === 'required') return stringsOf(value)
  if (keyword === 'uniqueItems') return value === true
  if (keyword === 'type') {
    const names = stringsOf(isList(value) ? value : [value])
    return names.length > 0 && names.every((name) => typeNames.includes(name)) ? names : undefined
  }
  if (keyword !== 'pattern' || typeof value !== 'string') return undefined
  return unicodePatternOf(value)
}
