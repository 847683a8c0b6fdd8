/** Prints the metadata tree like a file system: the names in a folder, one value, or the whole as a drawing. */
import { type MetadataNode } from '../../core/metadata/describe.ts'

/** The names of a node's children, with a slash after those that have children themselves. */
export function listNames(node: MetadataNode): readonly string[] {
  return node
    .children()
    .map((child) => (child.children().length > 0 ? `${child.name}/` : child.name))
}

/** The paths of all nodes below a node, whose own path is `path`. */
export function pathsBelow(node: MetadataNode, path: string): readonly string[] {
  return node.children().flatMap((child) => {
    const own = `${path}/${child.name}`
    return [own, ...pathsBelow(child, own)]
  })
}

/** A value as `key = value` lines. */
export function printValue(node: MetadataNode): string {
  return Object.entries(node.value ?? {})
    .map(([key, value]) => `${key} = ${textOf(value)}`)
    .join('\n')
}

/** A drawing of the tree below a node, line by line. */
export function drawTree(node: MetadataNode, indent = ''): readonly string[] {
  const values = Object.entries(node.value ?? {})
  const children = node.children()
  const own = values.map(([key, value], index) => {
    const isLast = index === values.length - 1 && children.length === 0
    return `${indent}${isLast ? '└─ ' : '├─ '}${key} = ${textOf(value)}`
  })
  const below = children.flatMap((child, index) => {
    const isLast = index === children.length - 1
    return [
      `${indent}${isLast ? '└─ ' : '├─ '}${child.name}/`,
      ...drawTree(child, `${indent}${isLast ? '   ' : '│  '}`),
    ]
  })
  return [...own, ...below]
}

/** The tree as one JSON value: each node has its values and, under their names, its children. */
export function jsonTree(node: MetadataNode): object {
  const children = node.children().map((child) => [child.name, jsonTree(child)] as const)
  return { ...node.value, ...Object.fromEntries(children) }
}

function textOf(value: unknown): string {
  if (typeof value === 'string') return value
  if (Array.isArray(value) && value.every((item) => typeof item !== 'object'))
    return value.join(',')
  return JSON.stringify(value)
}
