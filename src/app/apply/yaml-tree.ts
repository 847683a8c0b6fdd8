/** Parses YAML into a tree with line numbers. Scalars stay strings, so `no`, `007` and large integers are not converted. */
import type * as Yaml from 'yaml'
import { CommandError } from '../operations/failure.ts'

export const fileBytesMax = 4 * 1024 * 1024
/** Counts an alias as the size of its target. */
const nodeCountMax = 500_000
const depthMax = 16

/** `value` is undefined for YAML's null. A value in a mapping has the line of its key. */
export interface Tree {
  readonly line: number
  readonly value: string | undefined | Tree[] | Map<string, Tree>
}

/** A usage error about one line of the file. */
export function lineError(line: number, message: string): CommandError {
  return new CommandError('USAGE', `Line ${line}: ${message}`)
}

export async function parseTree(text: string): Promise<Tree> {
  const yaml = await import('yaml')
  const lineCounter = new yaml.LineCounter()
  // Pretty errors quote the source, which may hold a password. The library's duplicate check is quadratic.
  const options = {
    schema: 'failsafe',
    uniqueKeys: false,
    prettyErrors: false,
    lineCounter,
  } as const
  const documents = yaml.parseAllDocuments(text.replaceAll(/\r\n?/g, '\n'), options)
  const builder = new TreeBuilder(yaml, lineCounter)
  const trees = [...documents].map(({ errors: [error], contents }) => {
    if (error === undefined) return builder.build(contents, 0)
    throw lineError(lineCounter.linePos(error.pos[0]).line, `invalid YAML: ${error.message}`)
  })
  const [first, second] = trees.filter(({ value }) => value !== undefined)
  if (second !== undefined)
    throw lineError(second.line, 'the file must have only one YAML document.')
  if (first === undefined) throw lineError(1, 'the file is empty.')
  return first
}

class TreeBuilder {
  readonly #yaml: typeof Yaml
  readonly #lines: Yaml.LineCounter
  readonly #anchors = new Map<string, { readonly tree: Tree; readonly count: number }>()
  #count = 0

  constructor(yaml: typeof Yaml, lines: Yaml.LineCounter) {
    this.#yaml = yaml
    this.#lines = lines
  }

  build(node: unknown, depth: number): Tree {
    if (!this.#yaml.isNode(node)) return { line: 1, value: undefined }
    const { line } = this.#lines.linePos(node.range?.[0] ?? 0)
    const before = this.#count
    const target = this.#yaml.isAlias(node) ? this.#anchors.get(node.source) : undefined
    this.#count += target?.count ?? 1
    if (this.#count > nodeCountMax)
      throw lineError(line, `the file has more than ${nodeCountMax} values, counting aliases.`)
    if (depth > depthMax) throw lineError(line, `values are nested more than ${depthMax} deep.`)
    if (target !== undefined) return { ...target.tree, line }
    if (this.#yaml.isAlias(node))
      throw lineError(line, 'this alias has no anchor above it. Quote a value that starts with *.')
    if (node.tag !== undefined && node.tag !== 'tag:yaml.org,2002:str')
      throw lineError(line, 'YAML tags are not supported. Quote a value that starts with !.')
    const tree = { line, value: this.#valueOf(node, depth + 1) }
    if (node.anchor !== undefined)
      this.#anchors.set(node.anchor, { tree, count: this.#count - before })
    return tree
  }

  #valueOf(node: Yaml.Scalar | Yaml.YAMLMap | Yaml.YAMLSeq, depth: number): Tree['value'] {
    if (this.#yaml.isSeq(node)) return node.items.map((item) => this.build(item, depth))
    if (this.#yaml.isScalar(node)) {
      const text = String(node.value)
      return node.type === 'PLAIN' && /^(~|null|Null|NULL|)$/.test(text) ? undefined : text
    }
    const entries = new Map<string, Tree>()
    for (const item of node.items) {
      const { line, value: key } = this.build(item.key, depth)
      if (typeof key !== 'string') throw lineError(line, 'a key must be a string. Quote it.')
      if (entries.has(key)) throw lineError(line, `duplicate key ${key}.`)
      entries.set(key, { line, value: this.build(item.value, depth).value })
    }
    const merged = entries.get('<<')
    if (merged === undefined) return entries
    entries.delete('<<')
    if (!(merged.value instanceof Map)) throw lineError(merged.line, '<< takes one mapping.')
    return new Map([...merged.value, ...entries])
  }
}
