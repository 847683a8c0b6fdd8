/**
 * Brings the .proto files up to date with the operations. A shape decides which fields its message has, and their
 * comments. The files remember what must never change once it is released: field numbers, wire types and message names.
 * So a known field keeps its declaration, a new one gets the next number, and a removed one is reserved.
 */
import { present } from '../../src/base/assert.ts'
import { type Fields, type Kind } from '../../src/protocol/core/api/shape.ts'
import { fieldOverrides } from '../../src/protocol/grpc/mapping/field-overrides.ts'
import { type CommentedKind, type CommentedOperation } from './commented-operations.ts'
import {
  fieldsIn,
  member,
  nextNumberIn,
  pascalCase,
  ProtoFile,
  type ProtoField,
  snakeCase,
} from './proto-file.ts'

/** Comments of fields that mean the same everywhere. Any other field without a comment is described by its name. */
const commonComments: Readonly<Record<string, string>> = {
  topicId: 'ID of the topic.',
  topic: 'Name of the topic.',
  partition: 'Index of the partition.',
  groupId: 'ID of the group.',
  memberId: 'ID of the member.',
  producerId: 'ID of the producer.',
  transactionalId: "The producer's transactional ID.",
  error: 'Absent on success.',
}

const scalarTypes: Readonly<Partial<Record<Kind['is'], string>>> = {
  text: 'string',
  id: 'string',
  word: 'string',
  flag: 'bool',
  mark: 'bool',
  real: 'double',
  bytes: 'bytes',
  'own-bytes': 'bytes',
  records: 'bytes',
  error: 'Refusal',
  'error-code': 'Refusal',
}

/** Takes and returns the text of each file, by its name without the extension. */
export function updateProtos(
  texts: ReadonlyMap<string, string>,
  operations: Readonly<Record<string, CommentedOperation>>,
): ReadonlyMap<string, string> {
  const files = new Map(texts.entries().map(([name, text]) => [name, new ProtoFile(text)]))
  const updater = new MessageUpdater([...files.values()])
  for (const [api, operation] of Object.entries(operations)) {
    const { service, request, response } = operation
    const file = present(files.get(service.toLowerCase()), `the file of the service ${service}`)
    const name = pascalCase(api)
    addMethods(file, name, operation)
    updater.update(`${name}Request`, request, file)
    updater.update(`${name}Response`, response, file)
  }
  return new Map(files.entries().map(([name, { text }]) => [name, text]))
}

/** Adds the methods of an operation that the service lacks, with the messages that wrap its request and response. */
function addMethods(file: ProtoFile, name: string, operation: CommentedOperation): void {
  const { service, method = name, stream, comment = `${name}.` } = operation
  const add = (rpc: string, input: string, output: string): boolean => {
    const body = present(file.bodyOf(service), `the service ${service}`)
    if (body.includes(`rpc ${rpc}(`)) return false
    file.setBody(service, body + member(comment, `rpc ${rpc}(${input}) returns (${output});`))
    return true
  }
  const oneof = (label: string, members: readonly (readonly [string, string])[]): string =>
    `  oneof ${label} {\n${members.map(([text, field]) => member(text, field, '    ')).join('')}  }\n`
  const outcome = (first: number): readonly (readonly [string, string])[] => [
    ['The response.', `${name}Response response = ${first};`],
    ['The request failed, or its outcome is unknown.', `Refusal refusal = ${first + 1};`],
  ]
  if (stream !== 'only' && add(method, `${name}Request`, `${name}Answer`))
    file.addMessage(`${name}Answer`, `The result of ${method}.`, oneof('outcome', outcome(1)))
  const prefix = stream === 'also' ? 'Stream' : ''
  const [call, answer] = [`${name}Call`, `${prefix}${name}Answer`]
  if (stream === undefined || !add(prefix + method, `stream ${call}`, `stream ${answer}`)) return
  const correlationId = 'uint64 correlation_id = 1;'
  file.addMessage(
    call,
    'A frame from the caller.',
    member('Unique among the requests in flight on this stream; 0 with the Hello.', correlationId) +
      member('The request timeout, in ms.', 'uint32 timeout_ms = 2;') +
      oneof('body', [
        ['First frame only.', 'Hello hello = 3;'],
        ['The request.', `${name}Request request = 4;`],
        ['Cancels the request with this correlation ID.', 'Cancel cancel = 5;'],
      ]),
  )
  file.addMessage(
    answer,
    'A frame from the server.',
    member('Correlation ID of the request; 0 in the response to the Hello.', correlationId) +
      oneof('body', [['First frame only.', 'HelloAnswer hello = 3;'], ...outcome(4)]),
  )
}

class MessageUpdater {
  readonly #files: readonly ProtoFile[]
  /** If several shapes share a message, the first one supplies its comments. */
  readonly #updated = new Set<string>()
  /** The message of each shape seen so far, which a new field of the same file reuses. */
  readonly #names = new Map<Fields, string>()

  constructor(files: readonly ProtoFile[]) {
    this.#files = files
  }

  /** Updates a message and those that it contains. A message that no file has is added to `home`. */
  update(name: string, kind: CommentedKind, home: ProtoFile): void {
    if (kind.is !== 'shape') throw new Error(`${name} needs a shape.`)
    if (this.#updated.has(name)) return
    this.#updated.add(name)
    this.#names.set(kind.fields, name)
    const file = this.#fileOf(name) ?? home
    if (file.bodyOf(name) === undefined)
      file.addMessage(name, kind.shapeComment ?? kind.comment ?? describeName(name))
    let body = present(file.bodyOf(name), name)
    const unclaimed = new Map(fieldsIn(body).map((field) => [field.name, field]))
    for (const [key, fieldKind] of Object.entries(kind.fields)) {
      if ('isKafkaOnly' in fieldKind) continue
      const override = fieldOverrides[`${name}.${key}`]
      if (override !== undefined && 'write' in override) {
        for (const handWritten of override.wireFields) unclaimed.delete(handWritten)
        continue
      }
      const wireName = override?.name ?? key
      if (!unclaimed.has(wireName))
        body += `  ${this.#typeOf(fieldKind, name, key, file)} ${snakeCase(wireName)} = ${nextNumberIn(body)};\n`
      unclaimed.delete(wireName)
      const field = present(
        fieldsIn(body).find((each) => each.name === wireName),
        `${name}.${key}`,
      )
      const hasAllFlag = field.isCollection && 'isOptional' in fieldKind && unclaimed.delete('all')
      const comment = commentOf(key, fieldKind, field, hasAllFlag)
      body = body.replace(field.text, () => member(comment, field.declaration))
      this.#updateType(fieldKind, field, file)
    }
    for (const { text, name: removed, number } of unclaimed.values())
      body = body.replace(text, `  reserved ${number};\n  reserved "${snakeCase(removed)}";\n`)
    file.setBody(name, body)
  }

  /** Updates the message or enum that a field has as its type. */
  #updateType(kind: Kind, field: ProtoField, home: ProtoFile): void {
    const { type } = field
    if (kind.is === 'shape') this.update(type, kind, home)
    if (kind.is === 'word') this.#addValues(type, kind.words)
    if (kind.is !== 'list') return
    // A list is wrapped in a message if it must be able to be absent, or is an item of another list.
    const [inner = field] = field.isCollection
      ? []
      : fieldsIn(this.#fileOf(type)?.bodyOf(type) ?? '')
    this.#updateType(kind.of, { ...inner, isCollection: false }, home)
  }

  /** Does nothing if the type is a string instead of an enum. */
  #addValues(type: string, words: readonly string[]): void {
    const file = this.#fileOf(type)
    let body = file?.bodyOf(type)
    if (file === undefined || body === undefined) return
    for (const word of words) {
      const value = `${snakeCase(type)}_${word.replaceAll('-', '_')}`.toUpperCase()
      if (!body.includes(` ${value} = `))
        body += member(`\`${word}\`.`, `${value} = ${nextNumberIn(body)};`)
    }
    file.setBody(type, body)
  }

  /** Chooses the label and type of a new field. */
  #typeOf(kind: Kind, message: string, key: string, file: ProtoFile): string {
    if (kind.is === 'dictionary') return 'map<string, string>'
    const item = kind.is === 'list' ? kind.of : kind
    let type = scalarTypes[item.is]
    if (item.is === 'number') type = item.max > 0x7fffffff ? 'int64' : 'int32'
    if (item.is === 'shape') {
      const known = this.#names.get(item.fields)
      type = known !== undefined && this.#fileOf(known) === file ? known : message + pascalCase(key)
    }
    if (type === undefined)
      throw new Error(`Declare ${message}.${key} by hand: its kind has no default protobuf type.`)
    if (kind.is === 'list') return `repeated ${type}`
    // A message can always be absent, and a flag that is `true` or absent needs no third state.
    const needsLabel = 'isOptional' in kind && kind.is !== 'mark' && /^[a-z]/.test(type)
    return needsLabel ? `optional ${type}` : type
  }

  #fileOf(name: string): ProtoFile | undefined {
    return this.#files.find((file) => file.bodyOf(name) !== undefined)
  }
}

function commentOf(
  key: string,
  kind: CommentedKind,
  field: ProtoField,
  hasAllFlag: boolean,
): string {
  const text = kind.comment ?? commonComments[key] ?? describeName(key)
  const sentences = [text.replaceAll(/`[a-z]+(?:[A-Z][a-z]+)+`/g, snakeCase)]
  const item = kind.is === 'list' ? kind.of : kind
  if (item.is === 'word' && field.type === 'string')
    sentences.push(`Values: ${item.words.join(', ')}.`)
  if (hasAllFlag) sentences.push('The list counts as absent if `all` is set.')
  return sentences.join(' ')
}

/** `highWatermark` becomes "The high watermark.", and `isPaused` becomes "Whether it is paused." */
function describeName(name: string): string {
  const words = snakeCase(name).replaceAll('_', ' ').replace(/ ms$/, ', in ms')
  const text = words.replaceAll(/\b(id|acl|isr|url)(?=s?\b)/g, (acronym) => acronym.toUpperCase())
  return text.startsWith('is ') ? `Whether it ${text}.` : `The ${text}.`
}
