/** The order in which the Helm chart replaces pods. `npm run interop -- kubernetes` runs it on a real cluster. */
import { expect, test } from 'vitest'

interface Plan {
  readonly isDone?: true
  readonly broken?: readonly { readonly name: string }[]
  readonly healthy?: { readonly name: string }
}

const script = new URL('../../../cluster/helm/sluice/scripts/rollout-plan.mjs', import.meta.url)
const { planRollout } = (await import(script.href)) as {
  readonly planRollout: (sets: object[], pods: object[], options: object) => Plan
}

const nowMs = 1_800_000_000_000
const running = { running: {} }
/** A pod's readiness, for how many seconds it has had it, and its container. */
const states = {
  ready: [true, 600, { state: running, restartCount: 0 }],
  'just ready': [true, 5, { state: running, restartCount: 0 }],
  starting: [false, 20, { state: running, restartCount: 0 }],
  unready: [false, 120, { state: running, restartCount: 0 }],
  stuck: [false, 1000, { state: running, restartCount: 0 }],
  pending: [false, 5, undefined],
  crashing: [false, 5, { state: { waiting: { reason: 'CrashLoopBackOff' } }, restartCount: 3 }],
  'no image': [false, 5, { state: { waiting: { reason: 'ImagePullBackOff' } }, restartCount: 0 }],
} as const

/** `pods` describes those of each StatefulSet by ordinal, as in `old ready`, `new starting` or `absent`. */
function planOf(
  pods: Readonly<Record<string, readonly string[]>>,
  observedGeneration = 2,
  spec = specOf([], ['clients']),
): string {
  const sets = Object.entries(pods).map(([name, { length }]) => ({
    metadata: { name, generation: 2 },
    spec: { replicas: length, template: { spec } },
    status: { observedGeneration, updateRevision: 'new' },
  }))
  const items = Object.entries(pods).flatMap(([set, texts]) =>
    texts.flatMap((text, ordinal) => (text === 'absent' ? [] : podOf(`${set}-${ordinal}`, text))),
  )
  const { isDone, broken, healthy } = planRollout(sets, items, { nowMs, minReadyMs: 35_000 })
  return isDone ? 'done' : (healthy?.name ?? broken?.map(({ name }) => name).join() ?? 'wait')
}

function specOf(variables: readonly string[], ports: readonly string[]): object {
  const named = (names: readonly string[]): object[] => names.map((name) => ({ name }))
  return { containers: [{ name: 'sluice', env: named(variables), ports: named(ports) }] }
}

function podOf(name: string, text: string): object {
  const [isReady, seconds, container] = states[text.slice(4) as keyof typeof states]
  const lastTransitionTime = new Date(nowMs - 1000 * seconds).toISOString()
  return {
    metadata: { name, labels: { 'controller-revision-hash': text.slice(0, 3) } },
    spec: specOf([], ['clients']),
    status: {
      conditions: [{ type: 'Ready', status: isReady ? 'True' : 'False', lastTransitionTime }],
      containerStatuses: container && [{ name: 'sluice', ...container }],
    },
  }
}

test.each([
  ['old ready, old ready, old ready', 's-2'],
  ['old ready, old ready, absent', 'wait'],
  ['old ready, old ready, new starting', 'wait'],
  ['old ready, old ready, new just ready', 'wait'],
  ['old ready, old ready, new ready', 's-1'],
  ['new ready, new ready, new just ready', 'done'],
  ['old pending, old ready, old ready', 's-0'],
  ['old starting, old ready, old ready', 'wait'],
  ['old unready, old ready, old ready', 's-0'],
  ['old unready, old unready, old ready', 'wait'],
  ['old stuck, old stuck, old ready', 's-1,s-0'],
  ['old no image, old no image, old no image', 's-2,s-1,s-0'],
  ['old unready, old unready, old unready', 's-2,s-1,s-0'],
  ['old pending, old ready, new pending', 's-0'],
  ['old ready, old crashing, new crashing', 'wait'],
  ['old ready, old stuck, new no image', 'wait'],
])('with the pods %s, the next step is %s', (pods, expected) => {
  expect(planOf({ s: pods.split(', ') })).toBe(expected)
})

test('no ready pod is replaced while any pod of either StatefulSet is down', () => {
  const all = [
    'absent',
    ...Object.keys(states).flatMap((state) => [`old ${state}`, `new ${state}`]),
  ]
  const isReady = (text: string): boolean => text.endsWith(' ready')
  for (const controller of all)
    for (const broker of all) {
      const pods = { c: [controller], b: [broker, 'old ready'] }
      const ready = ['b-1', isReady(controller) && 'c-0', isReady(broker) && 'b-0'].filter(Boolean)
      const stopped = planOf(pods)
        .split(',')
        .filter((name) => ready.includes(name))
      expect(stopped.length, JSON.stringify(pods)).toBeLessThanOrEqual(ready.length === 3 ? 1 : 0)
    }
})

test('nothing is done before Kubernetes has seen the new template', () => {
  expect(planOf({ s: ['new ready'] }, 1)).toBe('wait')
})

test('a serving cluster without SASL gets no pod that requires it, except in a securing round', () => {
  const pods = { s: ['old ready', 'old ready', 'old ready'] }
  const closed = specOf(['SLUICE_USER'], ['clients'])
  expect(planOf(pods, 2, closed)).toBe('wait')
  expect(planOf(pods, 2, specOf(['SLUICE_USER'], ['clients', 'secure']))).toBe('s-2')
  expect(planOf({ s: ['old pending', 'old pending'] }, 2, closed)).toBe('s-1,s-0')
})
