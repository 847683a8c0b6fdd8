/**
 * Prints a .proto file, both to store a descriptor as text and to compute canonical forms. The forms ignore comments,
 * whitespace and the qualification of type names. The normalized form also ignores the order of fields, imports and
 * options. Message order is always significant, because records identify their message by index.
 */
import { type SchemaForms } from '../format.ts'
import {
  nameWithin,
  type ProtoEnum,
  type ProtoField,
  type ProtoFile,
  type ProtoMessage,
  type ProtoOptions,
  type ProtoScope,
} from './file.ts'
import { resolveType, typesIn } from './link.ts'
import { parseProto } from './parse.ts'

interface Style {
  /** Prints the type name of a field in the message `scope`. */
  readonly spell: (scope: string, written: string) => string
  readonly isSorted: boolean
  /** Whether a nested message stays in front of the maps that it precedes. The forms ignore that order. */
  readonly keepsMapOrder?: boolean
  readonly ignoresEntries?: boolean
}

export function protoForms(text: string): SchemaForms {
  const file = parseProto(text)
  const types = typesIn([file])
  // An imported type cannot be resolved here, so the file's own package is stripped from every type name.
  const spell: Style['spell'] = (scope, written) => {
    const name = resolveType(types, scope, written)?.name ?? written.replace(/^\./, '')
    return name.startsWith(`${file.package}.`) ? name.slice(file.package.length + 1) : name
  }
  const formsOf = (ignoresEntries: boolean): SchemaForms => ({
    plain: printProto(file, { spell, isSorted: false, ignoresEntries }),
    normal: printProto(file, { spell, isSorted: true, ignoresEntries }),
  })
  const hasShift = types.values().some((one) => 'fields' in one && one.entriesBefore > 0)
  return { ...formsOf(false), ...(hasShift && { forLookup: formsOf(true) }) }
}

export function printProto(
  file: ProtoFile,
  style: Style = { spell: (_, written) => written, isSorted: false, keepsMapOrder: true },
): string {
  const imports = file.imports.map(
    ({ path, isPublic }) => `import ${isPublic ? 'public ' : ''}"${path}";`,
  )
  const lines = [
    `syntax = "${file.syntax}";`,
    ...(file.package === '' ? [] : [`package ${file.package};`]),
    ...sorted(imports, style),
    ...optionLines(file.options, style),
    ...scopeLines(file, file.package, style),
  ]
  return `${lines.join('\n')}\n`
}

function scopeLines(scope: ProtoScope, name: string, style: Style): readonly string[] {
  return [
    ...scope.messages.flatMap((one) => messageLines(one, nameWithin(name, one.name), style)),
    ...scope.enums.flatMap((one) => enumLines(one, style)),
    ...sorted(scope.others, style),
  ]
}

function messageLines(message: ProtoMessage, scope: string, style: Style): readonly string[] {
  const fields = byNumber(message.fields, style)
  const line = ({ label, keyType, type, ...rest }: ProtoField): string => {
    const spelled = style.spell(scope, type)
    const fieldType = keyType === undefined ? spelled : `map<${keyType}, ${spelled}>`
    return `${label === undefined ? '' : `${label} `}${fieldType} ${numbered(rest, style)}`
  }
  // A oneof is printed at the position of its first field.
  const groups = new Map<string | ProtoField, string[]>()
  for (const field of fields) {
    groups.getOrInsert(field.oneof ?? field, []).push(line(field))
  }
  const hasMaps = style.keepsMapOrder === true && fields.some((one) => one.keyType !== undefined)
  const early = message.messages.filter(({ mapsBefore }) => hasMaps && mapsBefore === 0)
  const isShifted = message.entriesBefore > 0 && style.ignoresEntries !== true
  return block(`message ${message.name}`, [
    ...(isShifted ? [`// after ${message.entriesBefore} map entries`] : []),
    ...optionLines(message.options, style),
    ...early.flatMap((one) => messageLines(one, nameWithin(scope, one.name), style)),
    ...[...groups].flatMap(([key, lines]) =>
      typeof key === 'string' ? block(`oneof ${key}`, lines) : lines,
    ),
    ...scopeLines({ ...message, messages: message.messages.slice(early.length) }, scope, style),
  ])
}

function enumLines({ name, values, options, others }: ProtoEnum, style: Style): readonly string[] {
  const lines = byNumber(values, style).map((value) => numbered(value, style))
  return block(`enum ${name}`, [...optionLines(options, style), ...lines, ...sorted(others, style)])
}

function numbered({ name, number, options }: ProtoEnum['values'][number], style: Style): string {
  const all = sorted(
    options.map((option) => option.join(' = ')),
    style,
  )
  return `${name} = ${number}${all.length === 0 ? '' : ` [${all.join(', ')}]`};`
}

function optionLines(options: ProtoOptions, style: Style): readonly string[] {
  return sorted(
    options.map((option) => `option ${option.join(' = ')};`),
    style,
  )
}

function block(head: string, lines: readonly string[]): readonly string[] {
  return [`${head} {`, ...lines.map((line) => `  ${line}`), '}']
}

function sorted(lines: readonly string[], { isSorted }: Style): readonly string[] {
  return isSorted ? lines.toSorted() : lines
}

function byNumber<T extends { readonly number: number }>(
  items: readonly T[],
  style: Style,
): readonly T[] {
  return style.isSorted ? items.toSorted((one, other) => one.number - other.number) : items
}
