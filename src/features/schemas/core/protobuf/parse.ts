/** Parses the text of a proto2 or proto3 file. `link.ts` then checks that its types exist. */
import { depthMax } from '../../../../base/step-budget.ts'
import {
  type ProtoEnum,
  type ProtoField,
  type ProtoFile,
  type ProtoMessage,
  type ProtoOptions,
} from './file.ts'
import { withMapFields } from './map-entries.ts'
import { Tokens } from './tokens.ts'

interface OpenScope {
  readonly messages: ProtoMessage[]
  readonly enums: ProtoEnum[]
  readonly options: ProtoOptions[number][]
  readonly others: string[]
  mapCount: number
}

const labels = ['optional', 'required', 'repeated'] as const
const otherKeywords = ['reserved', 'extensions', 'extend']

/** Throws `SchemaError` with a line and column. */
export function parseProto(text: string, isNew = false): ProtoFile {
  const tokens = new Tokens(text, isNew)
  const scope = newScope()
  const imports: ProtoFile['imports'][number][] = []
  let syntax: ProtoFile['syntax'] = 'proto2'
  let name = ''
  while (tokens.peek() !== undefined) {
    if (acceptCommonStatement(tokens, scope, 0)) continue
    // Inside a message, `service` can start a type name.
    if (tokens.peek() === 'service') {
      scope.others.push(tokens.statement())
      continue
    }
    if (tokens.accept('syntax')) syntax = syntaxOf(tokens)
    else if (tokens.accept('package')) name = tokens.path()
    else if (tokens.accept('import')) {
      const isPublic = !tokens.accept('weak') && tokens.accept('public')
      imports.push({ path: tokens.string(), isPublic })
    } else if (tokens.peek() === 'edition')
      throw tokens.error('editions are not supported: use proto2 or proto3')
    else throw tokens.expected('syntax, package, import, option, message, enum or service')
    tokens.expect(';')
  }
  return { ...scope, syntax, package: name, imports }
}

function newScope(): OpenScope {
  return { messages: [], enums: [], options: [], others: [], mapCount: 0 }
}

function syntaxOf(tokens: Tokens): ProtoFile['syntax'] {
  tokens.expect('=')
  const syntax = tokens.string()
  if (syntax === 'proto2' || syntax === 'proto3') return syntax
  throw tokens.error('the syntax is neither proto2 nor proto3')
}

/**
 * Parses a statement that is valid in both a file and a message. Returns false if the next statement is of another
 * kind.
 */
function acceptCommonStatement(tokens: Tokens, scope: OpenScope, depth: number): boolean {
  if (tokens.accept('message'))
    scope.messages.push({ ...message(tokens, depth + 1), mapsBefore: scope.mapCount })
  else if (tokens.accept('enum')) scope.enums.push(enumeration(tokens))
  else return acceptOptionOrOther(tokens, scope)
  return true
}

function acceptOptionOrOther(
  tokens: Tokens,
  scope: Pick<OpenScope, 'options' | 'others'>,
): boolean {
  if (otherKeywords.includes(tokens.peek() ?? '')) scope.others.push(tokens.statement())
  else if (tokens.accept('option')) {
    scope.options.push(option(tokens))
    tokens.expect(';')
  } else return tokens.accept(';')
  return true
}

function message(tokens: Tokens, depth: number): ProtoMessage {
  if (depth > depthMax) throw tokens.error(`messages are nested more than ${depthMax} levels deep`)
  const name = tokens.name()
  const scope = newScope()
  const fields: ProtoField[] = []
  tokens.expect('{')
  while (!tokens.accept('}')) {
    if (acceptCommonStatement(tokens, scope, depth)) continue
    if (!tokens.accept('oneof')) {
      fields.push(field(tokens, undefined))
      if (fields.at(-1)?.keyType !== undefined) scope.mapCount += 1
      continue
    }
    const oneof = tokens.name()
    tokens.expect('{')
    while (!tokens.accept('}'))
      if (!acceptOptionOrOther(tokens, newScope())) fields.push(field(tokens, oneof))
  }
  return withMapFields({ ...scope, name, fields, mapsBefore: 0, entriesBefore: 0 })
}

function field(tokens: Tokens, oneof: string | undefined): ProtoField {
  const label = labels.find((each) => tokens.accept(each))
  let type = tokens.path()
  let keyType: string | undefined
  if (type === 'group') throw tokens.error('groups are not supported: use a message')
  if (type === 'map' && tokens.accept('<')) {
    keyType = tokens.name()
    tokens.expect(',')
    type = tokens.path()
    tokens.expect('>')
  }
  return { label, type, keyType, oneof, ...numbered(tokens) }
}

/** Parses `name = 1 [options];`. */
function numbered(tokens: Tokens): ProtoEnum['values'][number] {
  const name = tokens.name()
  tokens.expect('=')
  const number = tokens.integer()
  const options: ProtoOptions[number][] = []
  if (tokens.accept('[')) {
    do options.push(option(tokens))
    while (tokens.accept(','))
    tokens.expect(']')
  }
  tokens.expect(';')
  return { name, number, options }
}

function enumeration(tokens: Tokens): ProtoEnum {
  const name = tokens.name()
  const { options, others } = newScope()
  const values: ProtoEnum['values'][number][] = []
  tokens.expect('{')
  while (!tokens.accept('}'))
    if (!acceptOptionOrOther(tokens, { options, others })) values.push(numbered(tokens))
  return { name, values, options, others }
}

function option(tokens: Tokens): ProtoOptions[number] {
  let name = ''
  while (!tokens.accept('=')) {
    if (!/^[\w().]/.test(tokens.peek() ?? '')) throw tokens.expected('=')
    name += tokens.take()
  }
  if (tokens.isString()) return [name, `"${tokens.string()}"`]
  if (tokens.peek() === '{') return [name, tokens.statement()]
  const sign = !tokens.accept('+') && tokens.accept('-') ? '-' : ''
  return [name, `${sign}${tokens.take()}`]
}
