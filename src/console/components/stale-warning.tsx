/** Keeps the information about this node current, and warns on every page while any of its data may be stale. */
import type { ComponentChildren, VNode } from 'preact'
import { useEffect } from 'preact/hooks'
import { isNodeDown, node } from '../api.ts'
import { clock } from '../format.ts'
import { staleQueries, useQuery } from '../use-query.ts'
import { Message, Note, type Tone } from './basics.tsx'

const linkCountMax = 5
const reasonCountMax = 3
const loopback = /^(127\.|localhost\b|\[::1\])/

/** The overview includes a missing controller in its own banner. */
export function StaleWarning({ isOverview }: { readonly isOverview: boolean }): VNode | null {
  const { value, error } = useQuery('GET /node')
  const isDown = error?.code === 'NO_ANSWER'
  useEffect(() => {
    // Everything that reads the signal renders again, so it is set only on a change.
    if (value !== undefined && JSON.stringify(value) !== JSON.stringify(node.value))
      node.value = value
  }, [value])
  useEffect(() => {
    isNodeDown.value = isDown
  }, [isDown])
  const stale = staleQueries.value
  const since = clock(Math.min(Date.now(), ...stale.map(({ atMs }) => atMs)))
  if (isDown)
    return (
      <Warning tone="bad">
        <b>Node {node.value?.nodeId} is not responding.</b> This page shows data from {since}.{' '}
        <OtherConsoles />
      </Warning>
    )
  const lacksController = node.value?.hasController === false && !isOverview
  if (stale.length === 0 && !lacksController) return null
  const reasons = [...new Set(stale.map(({ reason }) => reason))].toSorted()
  return (
    <Warning tone={lacksController ? 'bad' : 'warn'}>
      {lacksController && (
        <div>
          No controller is active. This page shows the last known state, which may be stale.
        </div>
      )}
      {stale.length > 0 && <b>This page shows data from {since}.</b>}
      {reasons.slice(0, reasonCountMax).map((text) => (
        <div>
          <Message text={text} />
        </div>
      ))}
    </Warning>
  )
}

/** The style sheet keeps it in view, and dims the rest of the page. */
function Warning(props: { readonly tone: Tone; readonly children: ComponentChildren }): VNode {
  return (
    <div class="stale">
      <Note {...props} />
    </div>
  )
}

function OtherConsoles(): VNode {
  const { nodeId, consoles = [] } = node.value ?? {}
  const others = consoles.filter(
    (one) => one.nodeId !== nodeId && (!loopback.test(one.address) || loopback.test(location.host)),
  )
  return (
    <>
      Open the console on another broker
      {others.length === 0 ? '.' : ':'}
      {others.slice(0, linkCountMax).map((other) => (
        <>
          {' '}
          <a href={`//${other.address}/${location.hash}`}>Node {other.nodeId}</a>
        </>
      ))}
    </>
  )
}
