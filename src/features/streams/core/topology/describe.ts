/**
 * Renders a topology for `describe()`: as text, similar to `Topology#describe` in Kafka Streams, or as a Mermaid
 * diagram.
 */
import { type GraphNode } from './graph.ts'

interface DescribedSubtopology {
  /** Negative for the subtopology of the global tables. */
  readonly id: number
  readonly nodes: readonly GraphNode[]
}

export function describeAsText(subtopologies: readonly DescribedSubtopology[]): string {
  return subtopologies.map(describeSubtopology).join('\n')
}

function titleOf({ id }: DescribedSubtopology): string {
  return id < 0 ? 'Global tables' : `Subtopology ${id}`
}

function describeSubtopology(subtopology: DescribedSubtopology): string {
  const lines = subtopology.nodes.map((node) => {
    const stores = node.stores().map(({ name }) => name)
    const storeList = stores.length === 0 ? '' : ` (stores: ${stores.join(', ')})`
    const children = node.children.map(({ name }) => name)
    const next = children.length === 0 ? '' : ` → ${children.join(', ')}`
    return `  ${node.name}${topicOf(node)}${storeList}${next}\n`
  })
  return `${titleOf(subtopology)}\n${lines.join('')}`
}

function topicOf({ role }: GraphNode): string {
  if (role.type === 'source') return ` reads ${role.topic}`
  if (role.type === 'sink') return ` writes ${role.topic ?? 'a topic chosen by the record'}`
  return ''
}

/** Renders a Mermaid flowchart with topics as rounded nodes, stores as cylinders and operators as boxes. */
export function describeAsMermaid(subtopologies: readonly DescribedSubtopology[]): string {
  const ids = new Map<string, string>()
  const idOf = (kind: string, name: string): string => {
    const key = `${kind}:${name}`
    return ids.getOrInsertComputed(key, () => `${kind}${ids.size}`)
  }
  const lines = ['flowchart TD']
  const outside = new Set<string>()
  for (const subtopology of subtopologies) {
    lines.push(
      `  subgraph ${subtopology.id < 0 ? 'globals' : `part${subtopology.id}`}["${titleOf(subtopology)}"]`,
    )
    for (const node of subtopology.nodes) {
      const id = idOf('n', node.name)
      lines.push(`    ${id}["${node.name}"]`)
      for (const store of node.stores()) {
        lines.push(`    ${id} --- ${idOf('s', store.name)}[("${store.name}")]`)
      }
      for (const child of node.children) lines.push(`    ${id} --> ${idOf('n', child.name)}`)
      const { role } = node
      if (role.type === 'operator') continue
      const topic = role.topic ?? 'chosen by the record'
      const topicId = idOf('t', topic)
      outside.add(`  ${topicId}(["${topic}"])`)
      outside.add(role.type === 'source' ? `  ${topicId} --> ${id}` : `  ${id} --> ${topicId}`)
    }
    lines.push('  end')
  }
  return `${[...lines, ...outside].join('\n')}\n`
}
