/**
 * Generates .proto files with an import graph, nested messages, maps, oneofs and built-in types, and a value in the JSON
 * form that `consume --format json` prints.
 */
import { type Random } from '../../../src/base/random.ts'

interface Type {
  readonly name: string
  readonly value: (random: Random) => unknown
  readonly path?: string
}

export function pick<T>(random: Random, items: readonly T[]): T {
  return items[random.below(items.length)] as T
}

function shuffled<T>(random: Random, items: readonly T[]): T[] {
  const keyed = items.map((item) => ({ item, key: random.next() }))
  return keyed.sort((one, other) => one.key - other.key).map(({ item }) => item)
}

const oneOf = (names: string, values: readonly unknown[], path?: string): Type[] =>
  names.split(' ').map((name) => ({
    name,
    value: (random) => pick(random, values),
    ...(path !== undefined && { path }),
  }))

const keyTypes = [
  ...oneOf('int32 sint32 sfixed32', [0, -1, 150, 2 ** 31 - 1, -(2 ** 31)]),
  ...oneOf('uint32 fixed32', [0, 1, 2 ** 32 - 1]),
  ...oneOf('int64 sint64 sfixed64', ['0', '-1', '9007199254740993', '-9223372036854775808']),
  ...oneOf('uint64 fixed64', ['0', '7', '18446744073709551615']),
  ...oneOf('bool', [true, false]),
  ...oneOf('string', ['', 'tea', 'Müller 😀', '\uFEFF"\n\0']),
]
const plainTypes = [
  ...keyTypes,
  ...oneOf('float double', [0, -1.5, 2 ** 20, 'NaN', '-Infinity']),
  ...oneOf('bytes', ['', '//4A']),
]
const builtIn = (name: string, file: string, ...values: unknown[]) =>
  oneOf(`.${name}`, values, `${file}.proto`)
const builtInTypes = [
  builtIn(
    'google.protobuf.Timestamp',
    'google/protobuf/timestamp',
    '1969-12-31T23:59:59.000000001Z',
  ),
  builtIn('google.protobuf.Duration', 'google/protobuf/duration', '-0.500s', '3s'),
  builtIn('google.protobuf.Int64Value', 'google/protobuf/wrappers', '0', '9007199254740993'),
  builtIn('google.protobuf.Struct', 'google/protobuf/struct', { a: [1.5, null, { b: 'x' }] }),
  builtIn('google.type.Date', 'google/type/date', { year: 2024, month: 2, day: 29 }),
  builtIn('google.type.Money', 'google/type/money', {
    currency_code: 'EUR',
    units: '-3',
    nanos: -5,
  }),
  builtIn('google.type.DayOfWeek', 'google/type/dayofweek', 'MONDAY', 'SUNDAY'),
  builtIn('confluent.type.Decimal', 'confluent/type/decimal', {
    value: 'D9o=',
    precision: 4,
    scale: 2,
  }),
].flat()

/** Generates one file. Its types are added to `types`, and can be used by later ones. */
class FileGenerator {
  readonly #random: Random
  readonly #types: Type[]
  readonly #path: string
  readonly #isProto3: boolean
  readonly imports = new Set<string>()
  readonly messages: Type[] = []

  constructor(random: Random, types: Type[], path: string) {
    this.#random = random
    this.#types = types
    this.#path = path
    this.#isProto3 = random.chance(0.75)
  }

  text(packageName: string, more: readonly string[]): string {
    const random = this.#random
    const values = ['NONE', 'SOME'].map((name) => `${name}_${this.#types.length}`)
    const kind = `Kind${this.#types.length}`
    // A proto3 message cannot use an enum of proto2.
    if (this.#isProto3) this.#types.push(...oneOf(`.${packageName}.${kind}`, values, this.#path))
    const messages = [0, 1].map((at) =>
      this.#message(`.${packageName}`, `M${this.#types.length}x${at}`, 0),
    )
    const paths = shuffled(
      random,
      [...new Set([...this.imports, ...more])].filter((one) => one !== this.#path),
    )
    return [
      `syntax = "proto${this.#isProto3 ? 3 : 2}"; package ${packageName};`,
      ...paths.map((path) => `import "${path}";`),
      `enum ${kind} { ${values[0]} = 0; ${values[1]} = -4; }`,
      ...messages,
    ].join('\n')
  }

  #message(scope: string, name: string, depth: number): string {
    const random = this.#random
    const nested = Array.from({ length: depth < 2 ? random.below(4 - depth) : 0 }, (_, at) =>
      this.#message(`${scope}.${name}`, `N${at}`, depth + 1),
    )
    const fields = Array.from({ length: random.below(5) }, (_, at) => this.#field(at + 1))
    const type = {
      name: `${scope}.${name}`,
      path: this.#path,
      value: (from: Random) => Object.fromEntries(fields.flatMap((one) => one.entries(from))),
    }
    this.#types.push(type)
    this.messages.push(type)
    const lines = shuffled(random, [...nested, ...fields.map(({ text }) => text)])
    return `message ${name} { /* ${type.name} */ ${lines.join(' ')} }`
  }

  #field(number: number): { text: string; entries: (random: Random) => [string, unknown][] } {
    const random = this.#random
    const type = pick(
      random,
      pick(random, [
        plainTypes,
        plainTypes,
        builtInTypes,
        [...plainTypes.slice(0, 1), ...this.#types],
      ]),
    )
    if (type.path !== undefined) this.imports.add(type.path)
    const name = `field_${'abcde'[number]}`
    const declared = `${type.name} ${name} = ${number};`
    const some = (from: Random) => Array.from({ length: from.below(3) })
    const shape = pick(random, ['plain', 'optional', 'repeated', 'map', 'map', 'oneof'])
    if (shape === 'repeated')
      return {
        text: `repeated ${declared}`,
        entries: (from) => [[name, some(from).map(() => type.value(from))]],
      }
    if (shape === 'map') {
      const key = pick(random, keyTypes)
      const entry = (from: Random) => [String(key.value(from)), type.value(from)] as const
      return {
        text: `map<${key.name}, ${type.name}> ${name} = ${number};`,
        entries: (from) => [[name, Object.fromEntries(some(from).map(() => entry(from)))]],
      }
    }
    if (shape === 'plain')
      return {
        text: `${this.#isProto3 ? '' : 'required '}${declared}`,
        entries: (from) => [[name, type.value(from)]],
      }
    return {
      text:
        shape === 'oneof'
          ? `oneof choice${number} { ${declared} bool other${number} = ${number + 2000}; }`
          : `optional ${declared}`,
      entries: (from) => (from.chance(0.3) ? [] : [[name, type.value(from)]]),
    }
  }
}

export interface ProtobufCase {
  readonly text: string
  readonly imports: Readonly<Record<string, string>>
  /** The full name of the record's message. */
  readonly message: string
  readonly value: Readonly<Record<string, unknown>>
}

/** `name` makes the paths and packages unique. */
export function randomProtobuf(random: Random, name: string): ProtobufCase {
  const types: Type[] = []
  const imports: Record<string, string> = {}
  const some = () => Object.keys(imports).filter(() => random.chance(0.7))
  for (let at = random.below(4); at > 0; at--) {
    const path = `${name}/f${at}.proto`
    imports[path] = new FileGenerator(random, types, path).text(`${name}.p${at % 2}`, some())
  }
  const main = new FileGenerator(random, types, `${name}/main.proto`)
  const text = main.text(name, some())
  const message = pick(random, main.messages)
  return {
    text,
    imports,
    message: message.name.slice(1),
    value: message.value(random) as ProtobufCase['value'],
  }
}

/** The file with more fields in the record's message. */
export function withFields({ text, message }: ProtobufCase, fields: string): string {
  return text.replace(`/* .${message} */`, fields)
}
