/** Keeps the information about this node current, and warns on every page if the page's data may be stale. */
import type { VNode } from 'preact'
import { useEffect } from 'preact/hooks'
import { node, nodeError } from '../api.ts'
import { clock } from '../format.ts'
import { useQuery } from '../use-query.ts'
import { Note } from './basics.tsx'

const linkCountMax = 5
const loopback = /^(127\.|localhost\b|\[::1\])/

/** The overview includes a missing controller in its own banner. */
export function NodeWarning({ isOverview }: { readonly isOverview: boolean }): VNode | null {
  const { value, error, atMs = Date.now() } = useQuery('GET /node')
  const isDown = error?.code === 'NO_ANSWER'
  useEffect(() => {
    // Everything that reads the signal renders again, so it is set only on a change.
    if (value !== undefined && JSON.stringify(value) !== JSON.stringify(node.value))
      node.value = value
  }, [value])
  useEffect(() => {
    nodeError.value = isDown ? { lastSeenAtMs: atMs } : undefined
  }, [isDown])
  const { nodeId, consoles = [], hasController } = node.value ?? {}
  if (nodeError.value === undefined)
    return hasController === false && !isOverview ? (
      <Note tone="bad">
        No controller is active. This page shows the last known state, which may be stale.
      </Note>
    ) : null
  const others = consoles.filter(
    (one) => one.nodeId !== nodeId && (!loopback.test(one.address) || loopback.test(location.host)),
  )
  return (
    <Note tone="bad">
      <b>Node {nodeId} is not responding.</b> This page shows data from{' '}
      {clock(nodeError.value.lastSeenAtMs)}. Open the console on another broker
      {others.length === 0 ? '.' : ':'}
      {others.slice(0, linkCountMax).map((other) => (
        <>
          {' '}
          <a href={`//${other.address}/${location.hash}`}>Node {other.nodeId}</a>
        </>
      ))}
    </Note>
  )
}
