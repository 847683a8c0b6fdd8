/**
 * Draws the topology of a Streams application from top to bottom: source topics, subtopologies, repartition topics and
 * output topics.
 */
import type { VNode } from 'preact'
import type { GroupView } from '../../../protocol/http/core/views.ts'
import { link } from '../../../console/route.ts'
import { escapeControls } from '../../../console/format.ts'
import { graphOf } from './topology-graph.ts'

const [width, height, gapX, gapY] = [300, 46, 24, 28]
const titleLengthMax = 38

export function Topology({ group }: { readonly group: GroupView }): VNode {
  const { boxes, edges } = graphOf(group)
  const depths = new Map([...boxes.keys()].map((id) => [id, 0]))
  // Run as many rounds as the longest possible path, so that this terminates for a cyclic topology too.
  for (let round = 0; round < boxes.size; round++)
    for (const [from, to] of edges)
      depths.set(
        to,
        Math.min(boxes.size, Math.max(depths.get(to) ?? 0, (depths.get(from) ?? 0) + 1)),
      )
  const rowOf = (id: string): readonly string[] =>
    [...boxes.keys()].filter((other) => depths.get(other) === depths.get(id))
  const columnCount = Math.max(...[...boxes.keys()].map((id) => rowOf(id).length))
  const cornerOf = (id: string): readonly [number, number] => [
    1 + (rowOf(id).indexOf(id) + (columnCount - rowOf(id).length) / 2) * (width + gapX),
    1 + (depths.get(id) ?? 0) * (height + gapY),
  ]
  return (
    <div class="table topology">
      <svg
        width={columnCount * (width + gapX) - gapX + 2}
        height={Math.max(...depths.values()) * (height + gapY) + height + 2}
        role="group"
        aria-label="Topology"
      >
        {edges.map(([from, to]) => {
          const [[x1, y1], [x2, y2]] = [cornerOf(from), cornerOf(to)]
          const [start, end] = [x1 + width / 2, x2 + width / 2]
          return (
            <path
              d={`M${start} ${y1 + height}C${start} ${y2 - 6} ${end} ${y2 - gapY} ${end} ${y2 - 1}m-4 -6l4 6l4 -6`}
            />
          )
        })}
        {Array.from(boxes, ([id, { title, detail, topic }]) => (
          <g
            transform={`translate(${cornerOf(id).join(' ')})`}
            class={topic === undefined ? 'part' : 'topic'}
          >
            <title>{escapeControls(`${title}: ${detail}`)}</title>
            <rect width={width} height={height} rx={topic === undefined ? height / 2 : 6} />
            {topic === undefined ? (
              <text x={width / 2} y={19}>
                {truncate(title)}
              </text>
            ) : (
              <a href={link(['topics', topic])}>
                <text x={width / 2} y={19}>
                  {truncate(title)}
                </text>
              </a>
            )}
            <text x={width / 2} y={36} class="dim small">
              {truncate(detail)}
            </text>
          </g>
        ))}
      </svg>
    </div>
  )
}

function truncate(raw: string): string {
  const text = escapeControls(raw)
  return text.length > titleLengthMax ? `${text.slice(0, titleLengthMax - 1)}…` : text
}
