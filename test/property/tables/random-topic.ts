/**
 * Generates a random schema, two later versions of it, and records of all three. Each record comes with the row that it
 * must become, which is derived from the generator's own model.
 */
import { BinaryWriter } from '@bufbuild/protobuf/wire'
import { concatBytes, utf8 } from '../../../src/base/bytes.ts'
import { type Random, seededRandom } from '../../../src/base/random.ts'
import { type SchemaType } from '../../../src/features/schemas/core/api/schemas.ts'
import { type EncodeRequest } from '../../../src/features/tables/core/rows/requests.ts'
import { batchOf, framed, requestOf, type ShownRow, someTimeMs } from './encoded-table.ts'
import { avroBytes, type Sample, type Scalar, scalars } from './scalars.ts'

type Type =
  | { readonly kind: 'scalar'; readonly name: string }
  | { readonly kind: 'list' | 'map'; readonly of: Type }
  | Struct

interface Struct {
  readonly kind: 'struct'
  readonly fields: readonly Field[]
}

interface Field {
  readonly name: string
  readonly number: number
  readonly type: Type
  /** The name of its column. */
  readonly column: string
  readonly alias?: string
}

export interface RandomTopic {
  readonly request: EncodeRequest
  /** The value's columns of each record. */
  readonly expected: readonly ShownRow[]
}

export function randomTopic(format: SchemaType, seed: number, recordCount = 12): RandomTopic {
  const random = seededRandom(`${format} ${seed}`)
  const model = new Model(format, random)
  const first = model.struct(0)
  const second = model.evolved(first) as Struct
  const versions = [first, second, model.evolved(second) as Struct]
  const samples = Array.from({ length: recordCount }, (_, at) => {
    // Each version first appears in order, and then they alternate.
    const index = at < 6 ? at >> 1 : random.below(3)
    const { bytes, shown } = model.sample(versions[index] ?? first)
    const value = framed(index + 1, format === 'PROTOBUF' ? [0] : [], bytes)
    return { value, shown: shown as ShownRow, timestampMs: someTimeMs + (at % 2) * 86_400_000 }
  })
  const schemas = versions.map((version) => ({ type: format, text: schemaText(format, version) }))
  return {
    request: requestOf(batchOf(samples), schemas),
    expected: samples.map(({ shown }) => shown),
  }
}

class Model {
  readonly #format: SchemaType
  readonly #random: Random
  #count = 0

  constructor(format: SchemaType, random: Random) {
    this.#format = format
    this.#random = random
  }

  struct(depth: number): Struct {
    const length = 1 + this.#random.below(depth === 0 ? 7 : 3)
    return { kind: 'struct', fields: Array.from({ length }, () => this.#field(depth)) }
  }

  /** Adds, removes, reorders, renames, widens and retypes fields. */
  evolved(type: Type): Type {
    const random = this.#random
    if (type.kind === 'scalar')
      return random.chance(0.5)
        ? type
        : { ...type, name: scalarOf(this.#format, type.name).wider ?? type.name }
    if (type.kind !== 'struct') return { ...type, of: this.evolved(type.of) }
    const kept = type.fields.filter((_, at) => at === 0 || random.chance(0.85))
    const fields = kept.map((field): Field => {
      const isOriginal = field.column === field.name
      if (isOriginal && random.chance(0.1)) {
        const leaf =
          field.type.kind === 'scalar' && field.type.name === 'boolean' ? 'string' : 'boolean'
        return { ...field, type: { kind: 'scalar', name: leaf }, column: `${field.name}_2` }
      }
      if (isOriginal && this.#format !== 'JSON' && random.chance(0.1))
        return { ...field, name: `${field.name}r`, alias: field.name }
      return { ...field, type: this.evolved(field.type) }
    })
    if (random.chance(0.6)) fields.splice(random.below(fields.length + 1), 0, this.#field(2))
    return { kind: 'struct', fields: random.chance(0.3) ? fields.reverse() : fields }
  }

  sample(type: Type): Sample {
    if (type.kind === 'scalar') return this.#pick(scalarOf(this.#format, type.name).samples)
    if (type.kind === 'struct') return this.#sampleStruct(type)
    const isMap = type.kind === 'map'
    const items = Array.from({ length: this.#random.below(4) }, (_, at) => ({
      key: `k${at}`,
      ...this.#nullable(type.of, this.#format !== 'PROTOBUF'),
    }))
    const shown = items.map((item) => (isMap ? [item.key, item.shown] : item.shown))
    if (this.#format === 'JSON') {
      const texts = items.map(({ key, bytes }) => (isMap ? `"${key}":` : '') + textOf(bytes))
      return { shown, bytes: utf8(isMap ? `{${texts.join()}}` : `[${texts.join()}]`) }
    }
    if (this.#format === 'PROTOBUF') return { shown, bytes: new Uint8Array(0), items } as Sample
    const bytes = avroBytes((output) => {
      if (items.length > 0) output.long(items.length)
      for (const item of items) {
        if (isMap) output.string(item.key)
        output.fixed(item.bytes)
      }
      output.long(0)
    })
    return { shown, bytes }
  }

  /** Every part is optional. The first records of a version do not have to fill it. */
  #nullable(type: Type, mayBeNull: boolean): Sample {
    if (mayBeNull && this.#random.chance(0.15))
      return { shown: null, bytes: this.#format === 'JSON' ? utf8('null') : Uint8Array.of(0) }
    const sample = this.sample(type)
    if (this.#format !== 'AVRO') return sample
    return { ...sample, bytes: concatBytes([Uint8Array.of(2), sample.bytes]) }
  }

  #sampleStruct({ fields }: Struct): Sample {
    const parts = fields.map((field) => {
      const isRepeated = field.type.kind === 'list' || field.type.kind === 'map'
      return { field, ...this.#nullable(field.type, this.#format !== 'PROTOBUF' || !isRepeated) }
    })
    const present = parts.filter(({ shown }) => shown !== null)
    const shown = Object.fromEntries(present.map((part) => [part.field.column, part.shown]))
    if (this.#format === 'AVRO')
      return { shown, bytes: concatBytes(parts.map(({ bytes }) => bytes)) }
    if (this.#format === 'PROTOBUF')
      return {
        shown,
        bytes: concatBytes(present.map((part) => this.#protobufField(part.field, part))),
      }
    const texts = present.map(({ field, bytes }) => `"${field.name}":${textOf(bytes)}`)
    return { shown, bytes: utf8(`{${texts.join()}}`) }
  }

  #protobufField({ number, type }: Pick<Field, 'number' | 'type'>, sample: Sample): Uint8Array {
    const delimited = (bytes: Uint8Array): Uint8Array =>
      new BinaryWriter().tag(number, 2).bytes(bytes).finish()
    if (type.kind === 'struct') return delimited(sample.bytes)
    if (type.kind === 'scalar') {
      const { wireType = 0 } = scalarOf('PROTOBUF', type.name)
      return new BinaryWriter().tag(number, wireType).raw(sample.bytes).finish()
    }
    const { items } = sample as Sample & { items: (Sample & { key: string })[] }
    if (type.kind === 'map')
      return concatBytes(
        items.map((item) => {
          const value = this.#protobufField({ number: 2, type: type.of }, item)
          return delimited(new BinaryWriter().tag(1, 2).string(item.key).raw(value).finish())
        }),
      )
    const canPack = type.of.kind === 'scalar' && scalarOf('PROTOBUF', type.of.name).wireType !== 2
    if (canPack && this.#random.chance(0.5))
      return delimited(concatBytes(items.map(({ bytes }) => bytes)))
    return concatBytes(items.map((item) => this.#protobufField({ number, type: type.of }, item)))
  }

  #field(depth: number): Field {
    const number = ++this.#count
    return { name: `f${number}`, column: `f${number}`, number, type: this.#type(depth + 1, true) }
  }

  #type(depth: number, mayRepeat: boolean): Type {
    const kind = depth > 3 ? 9 : this.#random.below(7)
    if (kind === 0) return this.struct(depth)
    if (kind > 2 || !mayRepeat)
      return { kind: 'scalar', name: this.#pick(Object.keys(scalars[this.#format])) }
    const of = this.#random.chance(0.3)
      ? this.struct(depth + 1)
      : this.#type(depth + 1, this.#format !== 'PROTOBUF')
    return { kind: kind === 1 ? 'list' : 'map', of }
  }

  #pick<T>(items: readonly T[]): T {
    return items[this.#random.below(items.length)] as T
  }
}

const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString()
const scalarOf = (format: SchemaType, name: string): Scalar => scalars[format][name] as Scalar

function schemaText(format: SchemaType, root: Struct): string {
  let count = 0
  const avro = (type: Type): string => {
    const nullable = (one: Type): string => `["null",${avro(one)}]`
    if (type.kind === 'scalar')
      return scalarOf(format, type.name).schema.replace('NAME', `N${++count}`)
    if (type.kind !== 'struct')
      return `{"type":${type.kind === 'list' ? '"array","items"' : '"map","values"'}:${nullable(type.of)}}`
    const fields = type.fields.map(
      ({ name, alias, type: one }) =>
        `{"name":"${name}","aliases":${JSON.stringify(alias === undefined ? [] : [alias])},"type":${nullable(one)}}`,
    )
    return `{"type":"record","name":"N${++count}","fields":[${fields.join()}]}`
  }
  const json = (type: Type): string => {
    if (type.kind === 'scalar') return scalarOf(format, type.name).schema
    if (type.kind === 'list') return `{"type":["array","null"],"items":${json(type.of)}}`
    if (type.kind !== 'struct') return `{"type":"object","additionalProperties":${json(type.of)}}`
    const properties = type.fields.map(({ name, type: one }) => `"${name}":${json(one)}`)
    return `{"oneOf":[{"type":"null"},{"type":"object","properties":{${properties.join()}}}]}`
  }
  const messages: string[] = []
  const proto = (type: Type): string => {
    if (type.kind === 'scalar') return scalarOf(format, type.name).schema
    if (type.kind === 'list') return `repeated ${proto(type.of)}`
    if (type.kind !== 'struct') return `map<string, ${proto(type.of)}>`
    const at = count++
    const fields = type.fields.map(
      ({ name, number, type: one }) =>
        `${one.kind === 'scalar' ? 'optional ' : ''}${proto(one)} ${name} = ${number};`,
    )
    messages[at] = `message M${at} { ${fields.join(' ')} }`
    return `M${at}`
  }
  if (format !== 'PROTOBUF') return (format === 'AVRO' ? avro : json)(root)
  proto(root)
  return `syntax = "proto3"; ${messages.join('\n')} enum Color { RED = 0; GREEN = 1; }`
}
