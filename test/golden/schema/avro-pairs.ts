/** Generates pairs of Avro schemas from a seed: a random schema, and a copy with a few typical changes. */
import { present } from '../../../src/base/assert.ts'
import { type Random, seededRandom } from '../../../src/base/random.ts'
import { avroIncompatibilities } from '../../../src/features/schemas/core/avro/compatibility.ts'
import { parseAvro } from '../../../src/features/schemas/core/avro/parse.ts'
import { StepBudget, SchemaError } from '../../../src/base/step-budget.ts'

export interface AvroPair {
  readonly reader: string
  readonly writer: string
}

/** Compatible (`y`), incompatible (`n`), or one of the two schemas is invalid (`-`). */
export type AvroVerdict = 'y' | 'n' | '-'

type Node = string | Node[] | Fields
interface Fields {
  [key: string]: unknown
}

const primitives = ['null', 'boolean', 'int', 'long', 'float', 'double', 'bytes', 'string']
const logical = [
  { type: 'int', logicalType: 'date' },
  { type: 'long', logicalType: 'timestamp-millis' },
  { type: 'bytes', logicalType: 'decimal', precision: 4, scale: 2 },
  { type: 'bytes', logicalType: 'decimal', precision: 6, scale: 1 },
  { type: 'string', logicalType: 'uuid' },
]
const defaults = [null, null, true, 1, 2 ** 40, 1.5, 'A', [], {}]
const fieldNames = ['a', 'b', 'c', 'd', 'e']

/** Each change yields two pairs, one in each direction. */
export function avroPairs(seed: string, count: number): readonly AvroPair[] {
  const random = seededRandom(seed)
  return Array.from({ length: count / 2 }, () => {
    const generator = new SchemaGenerator(random)
    const first = random.chance(0.7) ? generator.record(3) : generator.type(3)
    let second = structuredClone(first)
    for (let left = 1 + random.below(3); left > 0; left--) second = generator.changed(second)
    const [one, changed] = [JSON.stringify(first), JSON.stringify(second)]
    const other = usesNameEarly(changed) ? one : changed
    return [
      { reader: one, writer: other },
      { reader: other, writer: one },
    ]
  }).flat()
}

/**
 * Since 1.12, Java's Avro accepts a name before its definition. Sluice rejects it, because the specification forbids it
 * and other libraries fail on it.
 */
function usesNameEarly(text: string): boolean {
  const definitions = [...text.matchAll(/"name":"(T\d+")/g)]
  return definitions.some(({ 1: name = '', index }) => text.indexOf(name) < index)
}

export function ourVerdict({ reader, writer }: AvroPair): AvroVerdict {
  const options = { budget: new StepBudget(), isNew: true }
  try {
    const [read, written] = [
      parseAvro({ text: reader, imports: [] }, options),
      parseAvro({ text: writer, imports: [] }, options),
    ]
    return avroIncompatibilities({ reader: read, writer: written }, options.budget).length === 0
      ? 'y'
      : 'n'
  } catch (cause) {
    if (cause instanceof SchemaError) return '-'
    throw cause
  }
}

class SchemaGenerator {
  readonly #random: Random
  readonly #names: string[] = []

  constructor(random: Random) {
    this.#random = random
  }

  type(depth: number, isBranch = false): Node {
    const kind = this.#random.below(depth <= 0 ? 6 : 12)
    if (kind < 3) return this.#pick(primitives)
    if (kind === 3) return { ...this.#pick(logical) }
    if (kind === 4) return this.#names.length > 0 ? this.#pick(this.#names) : 'int'
    if (kind === 5)
      return {
        type: 'enum',
        ...this.#name(),
        symbols: ['A', 'B', 'C'].slice(this.#random.below(2)),
      }
    if (kind === 6) return { type: 'fixed', ...this.#name(), size: 2 }
    if (kind === 7) return { type: 'array', items: this.type(depth - 1) }
    if (kind === 8) return { type: 'map', values: this.type(depth - 1) }
    if (kind === 9 || isBranch) return this.record(depth - 1)
    return [
      this.#random.chance(0.6) ? 'null' : this.type(depth - 1, true),
      this.type(depth - 1, true),
    ]
  }

  record(depth: number): Node {
    const names = this.#name()
    const fields = fieldNames
      .slice(0, 1 + this.#random.below(3))
      .map((name) => this.#field(name, depth))
    return { type: 'record', ...names, fields }
  }

  changed(node: Node): Node {
    const descends = this.#random.chance(0.6)
    if (Array.isArray(node)) {
      const at = this.#random.below(node.length)
      if (descends && node.length > 0)
        return node.with(at, this.changed(present(node[at], 'a branch')))
      return this.#pick([
        [...node, this.type(1, true)],
        node.toSpliced(at, 1),
        node.toReversed(),
        node[at] ?? 'null',
      ])
    }
    if (typeof node === 'string' || this.#random.chance(0.1))
      return this.#pick([
        this.#pick(primitives),
        this.#pick(primitives),
        ['null', node],
        [node, this.type(0, true)],
      ])
    for (const key of ['items', 'values'])
      if (key in node) return { ...node, [key]: this.changed(node[key] as Node) }
    if (!('name' in node)) return { ...this.#pick(logical) }
    if (this.#random.chance(0.2)) return { ...node, ...this.#renamed(node) }
    if (node['type'] === 'fixed') return { ...node, size: 3 }
    if (node['type'] === 'enum')
      return {
        ...node,
        ...this.#pick([
          { symbols: ['B', 'D'] },
          { symbols: ['C', 'B', 'A', 'D'] },
          { default: 'B' },
        ]),
      }
    return { ...node, fields: this.#changedFields(node['fields'] as Fields[], descends) }
  }

  #changedFields(fields: Fields[], descends: boolean): Fields[] {
    const at = this.#random.below(fields.length)
    const field = fields[at] ?? this.#field('a', 0)
    if (descends)
      return fields.toSpliced(at, 1, { ...field, type: this.changed(field['type'] as Node) })
    return this.#pick([
      [...fields, this.#field(this.#pick(['d', 'e']), 1)],
      [...fields, { name: 'f', type: ['null', 'int'], default: null }],
      fields.toSpliced(at, 1),
      fields.toSpliced(at, 1, {
        ...field,
        name: 'g',
        aliases: [field['name'], this.#pick(fieldNames)].slice(this.#random.below(2)),
      }),
      fields.toSpliced(at, 1, { ...field, default: this.#pick(defaults) }),
    ])
  }

  #renamed({ name, namespace }: Fields): Fields {
    const full = typeof namespace === 'string' ? `${namespace}.${String(name)}` : name
    return this.#pick([
      { namespace: 'other' },
      { name: 'New' },
      { name: 'New', aliases: [name] },
      { name: 'x.New', aliases: [full] },
    ])
  }

  #field(name: string, depth: number): Fields {
    const type = this.type(depth)
    const fitting: Fields = { null: null, int: 1, long: 1, string: 'A', boolean: true }
    const first = Array.isArray(type) ? type[0] : type
    const hasDefault = typeof first === 'string' && first in fitting && this.#random.chance(0.4)
    return { name, type, ...(hasDefault && { default: fitting[first] }) }
  }

  #name(): Fields {
    const name = `T${this.#names.length}`
    const namespace = this.#pick(['shop', 'shop', 'bank'])
    const isBare = this.#random.chance(0.3)
    if (isBare) this.#names.push(this.#names.length === 0 ? name : 'int')
    else this.#names.push(`${namespace}.${name}`)
    return isBare ? { name } : { name, namespace }
  }

  #pick<T>(items: readonly T[]): T {
    return items[this.#random.below(items.length)] as T
  }
}
