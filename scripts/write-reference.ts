/**
 * Writes the reference of the package from the comments in its source: `src/app/REFERENCE.md`, or the file given. What the entries
 * export is looked up by name, without a type checker, so that it takes a moment.
 */
import { readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import ts from 'typescript'
import { writeFormatted } from './write-formatted.ts'

const root = new URL('..', import.meta.url).pathname
const standard = join(root, 'src/app/REFERENCE.md')

const entries = [
  { name: 'sluice', file: 'src/app/sdk/index.ts' },
  { name: 'sluice/streams', file: 'src/app/streams/index.ts' },
  { name: 'sluice/testkit', file: 'src/app/testkit/index.ts' },
]

/** Something that an entry exports. */
interface Exported {
  readonly name: string
  /** It can only be named in types: its user gets one from somewhere else. */
  readonly isType: boolean
  readonly node: ts.Declaration
}

async function main(): Promise<void> {
  const seen = new Set<string>()
  const parts = [
    '# Reference\n\nWritten from the comments in the source by `npm run fix`. Begin with [the guide](../../docs/README.md).',
  ]
  for (const { name, file } of entries) {
    const all = exportsOf(join(root, file)).filter((one) => !seen.has(one.name))
    for (const one of all) seen.add(one.name)
    const values = all.filter(({ isType }) => !isType)
    const types = all.filter(({ isType }) => isType)
    const sorted = [...values, ...types.toSorted((one, other) => (one.name < other.name ? -1 : 1))]
    const links = sorted.map((one) => `[${one.name}](#${anchorOf(one.name)})`)
    parts.push(`## ${name}\n\n${links.join(' · ')}`, ...sorted.map(section))
  }
  const path = process.argv[2] ?? standard
  await writeFormatted(path, parts.join('\n\n'))
}

const anchors = new Set<string>()

/** Headings that differ in case alone are numbered. */
function anchorOf(name: string): string {
  const anchor = anchors.has(name.toLowerCase()) ? `${name.toLowerCase()}-1` : name.toLowerCase()
  anchors.add(anchor)
  return anchor
}

/** The names that an entry re-exports, with their declarations. */
function exportsOf(path: string): readonly Exported[] {
  return parsed(path).statements.flatMap((statement) => {
    if (!ts.isExportDeclaration(statement) || statement.moduleSpecifier === undefined) return []
    const { moduleSpecifier, exportClause } = statement
    if (exportClause === undefined || !ts.isNamedExports(exportClause)) return []
    const from = join(dirname(path), (moduleSpecifier as ts.StringLiteral).text)
    return exportClause.elements.map(({ name, propertyName, isTypeOnly }) => ({
      name: name.text,
      isType: isTypeOnly,
      node: declarationOf(from, (propertyName ?? name).text),
    }))
  })
}

function declarationOf(path: string, name: string): ts.Declaration {
  for (const statement of parsed(path).statements) {
    const found = ts.isVariableStatement(statement)
      ? statement.declarationList.declarations
      : [statement as ts.DeclarationStatement]
    const node = found.find((one) => one.name !== undefined && one.name.getText() === name)
    if (node !== undefined) return node
  }
  throw new Error(`${path} does not declare ${name}`)
}

const files = new Map<string, ts.SourceFile>()

function parsed(path: string): ts.SourceFile {
  const file =
    files.get(path) ??
    ts.createSourceFile(path, readFileSync(path, 'utf8'), ts.ScriptTarget.Latest, true)
  files.set(path, file)
  return file
}

function section({ name, isType, node }: Exported): string {
  return `### ${name}\n\n${prose(node)}\n\n\`\`\`ts\n${code(name, isType, node)}\n\`\`\``
}

/** The comment before a declaration; its examples become blocks. */
function prose(node: ts.Declaration): string {
  const [comment] = ts.getJSDocCommentsAndTags(node).filter(ts.isJSDoc)
  const text = (comment?.getText() ?? '').replaceAll(/^\/\*\*| *\*\/$|^ *\* ?/gm, '')
  const [words = '', ...tags] = text.split(/^@/m)
  const blocks = tags.map((tag) => {
    const [, title = '', body = ''] = /^\w+ ?(.*)\n?([\s\S]*)$/.exec(tag) ?? []
    return tag.startsWith('example')
      ? `${title}\n\n\`\`\`ts\n${body.trim()}\n\`\`\``
      : `${title}\n${body}`
  })
  return [words.trim(), ...blocks].join('\n\n')
}

function code(name: string, isType: boolean, node: ts.Declaration): string {
  if (ts.isClassDeclaration(node)) {
    const heritage = node.heritageClauses?.map((clause) => clause.getText()).join(' ') ?? ''
    const members = node.members.filter((member) => isPublic(member, isType)).map(signature)
    return `class ${name}${typeParameters(node)} ${heritage} {\n${members.join('\n')}\n}`
  }
  if (ts.isVariableDeclaration(node)) return constant(name, node)
  if (ts.isFunctionDeclaration(node)) return signature(node).replace(/^export /, '')
  const declared = node.getText().replace(/^export /, '')
  return declared.replace(/^(interface|type) \w+/, `$1 ${name}`)
}

function typeParameters({ typeParameters: parameters }: ts.ClassDeclaration): string {
  return parameters === undefined ? '' : `<${parameters.map((one) => one.getText()).join(', ')}>`
}

/**
 * Members tagged `@internal` are left out, and the constructor where users can only name the class in types.
 * A method with overloads shows those, not its implementation.
 */
function isPublic(member: ts.ClassElement, isType: boolean): boolean {
  const hidden = ts.ModifierFlags.Private | ts.ModifierFlags.Override
  if ((ts.getCombinedModifierFlags(member) & hidden) !== 0) return false
  if (ts.getJSDocTags(member).some(({ tagName }) => tagName.text === 'internal')) return false
  if (ts.isConstructorDeclaration(member)) return !isType
  if (member.name === undefined || !ts.isIdentifier(member.name)) return false
  if (!ts.isMethodDeclaration(member) || member.body === undefined) return true
  return !(member.parent as ts.ClassDeclaration).members.some((one) => {
    const isOverload = ts.isMethodDeclaration(one) && one.body === undefined
    return isOverload && one.name.getText() === member.name.getText()
  })
}

/** A member with its comment and without its body. */
function signature(node: ts.ClassElement | ts.FunctionDeclaration): string {
  const isFunction = ts.isFunctionDeclaration(node)
  const text = node.getSourceFile().text
  const body = ts.isFunctionLike(node) && 'body' in node ? node.body : undefined
  const end = body?.getStart() ?? node.end
  const value = ts.isPropertyDeclaration(node) ? node.initializer : undefined
  const until = value === undefined ? end : text.lastIndexOf('=', value.getStart())
  const words = text.slice(node.getStart(), until).replace(/^(export |declare )*(async )?/, '')
  const comment = isFunction ? '' : ts.getJSDocCommentsAndTags(node).map((one) => one.getText())[0]
  return `${comment ?? ''}\n${words.trim()}`
}

/** An object whose fields are what matters, such as `serde`. */
function constant(name: string, { initializer }: ts.VariableDeclaration): string {
  const value = initializer && ts.isAsExpression(initializer) ? initializer.expression : initializer
  if (value === undefined || !ts.isObjectLiteralExpression(value)) return name
  const fields = value.properties.map((field) => {
    const [comment] = ts.getJSDocCommentsAndTags(field).map((one) => one.getText())
    return `${comment ?? ''}\n${name}.${field.name?.getText() ?? ''}`
  })
  return fields.join('\n')
}

await main()
