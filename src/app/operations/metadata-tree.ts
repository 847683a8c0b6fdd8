/** Formats the metadata tree like a file system: a directory listing, a single value, or the whole tree. */
import { type MetadataNode } from '../../cluster/metadata/core/describe.ts'

/** The names of a node's children, with a trailing slash for those that have children. */
export function listNames(node: MetadataNode): readonly string[] {
  return node
    .children()
    .map((child) => (child.children().length > 0 ? `${child.name}/` : child.name))
}

/** The paths of all descendants of the node at `path`. */
export function pathsBelow(node: MetadataNode, path: string): readonly string[] {
  return node.children().flatMap((child) => {
    const own = `${path}/${child.name}`
    return [own, ...pathsBelow(child, own)]
  })
}

/** The node's value as `key = value` lines. */
export function printValue(node: MetadataNode): string {
  return Object.entries(node.value ?? {})
    .map(([key, value]) => `${key} = ${textOf(value)}`)
    .join('\n')
}

/** The lines of a tree diagram of the node's descendants. */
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
