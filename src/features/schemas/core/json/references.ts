/**
 * Resolves the references of a JSON Schema, for the compatibility check and for validation. A reference is resolved
 * against its base URI (RFC 3986). If that finds nothing, it is matched with the names of the referenced schemas.
 */
import { isObject, itemsOf, type Json, type JsonObject } from '../../../../base/json-value.ts'
import { quoted, SchemaError } from '../../../../base/step-budget.ts'

type Schema = JsonObject | boolean

export interface References {
  /** The resolved target of each schema that has a `$ref`. */
  readonly targets: ReadonlyMap<JsonObject, Schema>
  /** The same for `$dynamicRef` and `$recursiveRef`. An anchor of the main document counts as the outermost one. */
  readonly dynamicTargets: ReadonlyMap<JsonObject, Schema>
  /** The draft that applies to a subschema: 4, 6, 7, 2019 or 2020. Undefined if no `$schema` names one. */
  readonly draftOf: (schema: JsonObject) => number | undefined
  /** The names of the other documents that each document refers to. The main document's name is empty. */
  readonly importNames: ReadonlyMap<string, ReadonlySet<string>>
}

interface Document {
  readonly name: string
  readonly root: Schema
}

/** What a subschema inherits from the schemas around it. */
interface Scope {
  readonly document: Document
  readonly base: string
  readonly draft: number | undefined
}

interface Located {
  readonly schema: Schema
  readonly scope: Scope
}

const defaultBase = 'registry://schemas/'
const metaSchemaPattern =
  /^https?:\/\/json-schema\.org\/(?:draft-0(\d)|draft\/(\d{4})-\d\d)\/(?:schema|meta\/)/
/** Stands for the meta-schema of any draft. */
const anySchema: JsonObject = new Map([['type', ['object', 'boolean']]])

/** Throws `SchemaError`. */
export function resolveReferences(
  root: Schema,
  imports: readonly Document[],
  subschemasOf: (schema: JsonObject) => readonly Json[],
): References {
  return new Resolver(subschemasOf).resolve({ name: '', root }, imports)
}

class Resolver {
  readonly #subschemasOf: (schema: JsonObject) => readonly Json[]
  readonly #scopes = new Map<JsonObject, Scope>()
  /** Documents and subschemas by absolute URI. An anchor is the URI's fragment. */
  readonly #byUri = new Map<string, Located[]>()
  readonly #roots: Located[] = []
  readonly #importNames = new Map<string, Set<string>>()

  constructor(subschemasOf: (schema: JsonObject) => readonly Json[]) {
    this.#subschemasOf = subschemasOf
  }

  resolve(main: Document, imports: readonly Document[]): References {
    for (const document of [main, ...imports]) {
      const base = absolute(document.name, defaultBase)
      const outer = { document, base, draft: this.#roots[0]?.scope.draft }
      const located = { schema: document.root, scope: this.#visit(document.root, outer) }
      this.#roots.push(located)
      this.#name(base, located)
    }
    const targets = new Map<JsonObject, Schema>()
    const dynamicTargets = new Map<JsonObject, Schema>()
    // The map grows during iteration, when a pointer leads below a key that is not a keyword.
    for (const [schema, scope] of this.#scopes) {
      const ref = schema.get('$ref')
      const dynamic = schema.get('$dynamicRef') ?? schema.get('$recursiveRef')
      if (typeof ref === 'string') targets.set(schema, this.#target(ref, scope))
      if (typeof dynamic === 'string' && (scope.draft ?? 7) > 7)
        dynamicTargets.set(schema, this.#outermost(dynamic, this.#target(dynamic, scope)))
    }
    const draftOf: References['draftOf'] = (schema) => this.#scopes.get(schema)?.draft
    return { targets, dynamicTargets, draftOf, importNames: this.#importNames }
  }

  /** Records the scopes, IDs and anchors of a schema and its subschemas, and returns the schema's scope. */
  #visit(schema: Json, outer: Scope): Scope {
    if (!isObject(schema)) return outer
    const known = this.#scopes.get(schema)
    if (known !== undefined) return known
    const [, old, recent] = metaSchemaPattern.exec(textIn(schema, '$schema') ?? '') ?? []
    const draft = (old ?? recent) === undefined ? outer.draft : Number(old ?? recent)
    // Up to draft 7, the keywords beside a `$ref` are ignored. Schemas commonly rely on the ID of their root anyway.
    const ignoresId = schema.has('$ref') && (draft ?? 2020) <= 7 && schema !== outer.document.root
    const id = ignoresId ? '' : (textIn(schema, '$id') ?? textIn(schema, 'id') ?? '')
    const [address = '', fragment = ''] = id.split('#')
    const scope = { document: outer.document, base: absolute(address, outer.base), draft }
    this.#scopes.set(schema, scope)
    if (address !== '') this.#name(scope.base, { schema, scope })
    for (const anchor of [fragment, textIn(schema, '$anchor'), textIn(schema, '$dynamicAnchor')])
      if (anchor !== undefined && anchor !== '')
        this.#name(`${scope.base}#${anchor}`, { schema, scope })
    for (const part of this.#subschemasOf(schema)) this.#visit(part, scope)
    return scope
  }

  #name(uri: string, located: Located): void {
    const all = this.#byUri.getOrInsert(uri, [])
    if (all.at(-1)?.scope.document !== located.scope.document) all.push(located)
  }

  /** Two documents can claim one URI, such as two versions of a schema. A reference prefers its own document. */
  #find(uri: string, from: Scope): Located | undefined {
    const all = this.#byUri.get(uri)
    return all?.find(({ scope }) => scope.document === from.document) ?? all?.[0]
  }

  #target(ref: string, from: Scope): Schema {
    const [address = '', fragment = ''] = ref.split('#')
    const starts = this.#startsOf(address, from)
    if (starts.length === 0 && metaSchemaPattern.test(address))
      return fragment === '' ? anySchema : true
    if (starts.length === 0) {
      const hint =
        'remote schemas are not fetched: register that schema, and list it in the references'
      throw new SchemaError(`$ref ${quoted(ref)} points to another schema, and ${hint}`)
    }
    for (const { schema, scope } of starts) {
      const isPointer = fragment === '' || unescaped(fragment).startsWith('/')
      const target = isPointer
        ? resolvePointer(schema, fragment)
        : this.#find(`${scope.base}#${fragment}`, scope)?.schema
      if (typeof target !== 'boolean' && !isObject(target)) continue
      this.#visit(target, scope)
      const { name } = from.document
      if (scope.document !== from.document)
        this.#importNames.getOrInsertComputed(name, () => new Set()).add(scope.document.name)
      return target
    }
    throw new SchemaError(`$ref ${quoted(ref)} cannot be resolved`)
  }

  /** The schemas that an address can mean, best first. */
  #startsOf(address: string, from: Scope): readonly Located[] {
    const named = (matches: (name: string) => boolean): Located | undefined =>
      this.#roots.find(({ scope }) => scope.document.name !== '' && matches(scope.document.name))
    const byUri = this.#find(absolute(address, from.base), from)
    // Schema generators give every subschema an ID, and still write pointers from the root of the document.
    const starts =
      address === ''
        ? [byUri, this.#roots.find(({ scope }) => scope.document === from.document)]
        : [
            named((name) => name === address),
            byUri,
            this.#find(absolute(address, defaultBase), from),
            named((name) => lastPart(name) === lastPart(address)),
          ]
    return starts.filter((one) => one !== undefined)
  }

  #outermost(ref: string, target: Schema): Schema {
    const [main] = this.#roots
    if (main === undefined || !isObject(target)) return target
    const anchor = ref.split('#')[1] ?? ''
    const outer = anchor === '' ? main : this.#find(`${main.scope.base}#${anchor}`, main.scope)
    const isAnchor = (schema: Schema): boolean =>
      isObject(schema) &&
      (anchor === ''
        ? schema.get('$recursiveAnchor') === true
        : schema.get('$dynamicAnchor') === anchor)
    return outer !== undefined && isAnchor(target) && isAnchor(outer.schema) ? outer.schema : target
  }
}

function textIn(schema: JsonObject, keyword: string): string | undefined {
  const value = schema.get(keyword)
  return typeof value === 'string' ? value : undefined
}

/** Resolves an address without a fragment against a base URI (RFC 3986 §5.2). */
function absolute(address: string, base: string): string {
  if (address === '') return base
  if (/^[a-z][a-z\d+.-]*:/i.test(address)) return address
  const [, scheme = '', host = '', path = ''] = /^([^:/]+:)?(\/\/[^/]*)?([^?]*)/.exec(base) ?? []
  if (address.startsWith('//')) return `${scheme}${address}`
  const segments = address.startsWith('/') ? [] : path.split('/').slice(1, -1)
  for (const segment of address.replace(/^\//, '').split('/')) {
    if (segment === '..') segments.pop()
    else if (segment !== '.') segments.push(segment)
  }
  return `${scheme}${host}/${segments.join('/')}`
}

function lastPart(address: string): string {
  return address.slice(address.lastIndexOf('/') + 1)
}

/** Resolves a JSON Pointer (RFC 6901). */
function resolvePointer(start: Json, pointer: string): Json | undefined {
  let at: Json | undefined = start
  for (const part of pointer.split('/').slice(1)) {
    const key = unescaped(part).replaceAll('~1', '/').replaceAll('~0', '~')
    at = isObject(at) ? at.get(key) : itemsOf(at)[Number(key)]
  }
  return at
}

function unescaped(part: string): string {
  try {
    return decodeURIComponent(part)
  } catch {
    return part
  }
}
