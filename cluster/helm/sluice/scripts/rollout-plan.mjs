// Decides which pods to replace next, so that they run the current template of their StatefulSet. Has no side effects.

/** A running pod that is not ready may be recovering its logs or catching up, which can take ten minutes. */
const unreadyMsMax = { alone: 60_000, amongOthers: 900_000 }

/**
 * Takes the StatefulSets, controllers first, and their pods, as the Kubernetes API returns them. Returns `status`, a
 * sentence for the log, and `isDone` or the pods to replace: any number of `broken` ones, or one `healthy` one.
 */
export function planRollout(sets, pods, { nowMs, minReadyMs }) {
  if (sets.some(({ metadata, status }) => status?.observedGeneration !== metadata.generation))
    return { status: 'Waiting for Kubernetes to see the new template.' }
  const nodes = sets.flatMap((set) => nodesOf(set, pods, nowMs))
  const down = nodes.filter(({ isReady }) => !isReady)
  const outdated = nodes.filter(({ isOutdated }) => isOutdated)
  if (outdated.length === 0 && down.length === 0)
    return { status: 'All pods are up to date and ready.', isDone: true }

  // `kubectl apply` has no upgrade check. The first pod with SASL could not join, and would cost the cluster its redundancy.
  if (sets.some(requiresSasl) && outdated.some(({ isReady, hasSasl }) => isReady && !hasSasl))
    return {
      status:
        'The running pods have no authentication, and the new template turns it on. To keep the cluster open, render the chart with allowAnonymous=true. To close it now, with downtime, delete all pods at once.',
    }

  // An old pod that is down can still come back, but perhaps not with a template that fails elsewhere.
  const failing = down.find(({ isOutdated, isFailing }) => !isOutdated && isFailing)
  if (failing !== undefined)
    return {
      status: `${failing.name} fails with the current template. Correct the values and upgrade again. For the reason, run: kubectl describe pod ${failing.name}`,
    }

  const isAlone = down.length === 1 || down.length === nodes.length
  const waitMs = unreadyMsMax[isAlone ? 'alone' : 'amongOthers']
  const broken = down.filter((node) => node.isOutdated && (!node.isRunning || node.forMs >= waitMs))
  if (broken.length > 0) return { status: `Replacing ${namesOf(broken)} (down).`, broken }
  if (down.length > 0) return { status: `Waiting for ${namesOf(down)} to become ready.` }

  // DNS may still return the old address of a pod that has just become ready.
  const recent = nodes.filter(({ forMs }) => forMs < minReadyMs)
  if (recent.length > 0) return { status: `Letting ${namesOf(recent)} settle.` }
  const [healthy] = outdated
  return { status: `Replacing ${healthy.name}.`, healthy }
}

/** The state of each pod that a StatefulSet should have, from the highest ordinal down. */
function nodesOf({ metadata, spec, status }, pods, nowMs) {
  return Array.from({ length: spec.replicas }, (_, index) => {
    const name = `${metadata.name}-${spec.replicas - 1 - index}`
    const pod = pods.find((one) => one.metadata.name === name)
    if (pod === undefined || pod.metadata.deletionTimestamp) return { name, isReady: false }
    const ready = pod.status.conditions?.find(({ type }) => type === 'Ready')
    const node = pod.status.containerStatuses?.find((container) => container.name === 'sluice')
    return {
      name,
      uid: pod.metadata.uid,
      isOutdated: pod.metadata.labels['controller-revision-hash'] !== status.updateRevision,
      isReady: ready?.status === 'True',
      hasSasl: hasUser(pod.spec),
      forMs: nowMs - Date.parse(ready?.lastTransitionTime ?? pod.metadata.creationTimestamp),
      isRunning: node?.state.running !== undefined,
      isFailing: node?.restartCount > 0 || /Err|BackOff|Invalid/.test(node?.state.waiting?.reason),
    }
  })
}

/** In a securing round, which has the port `secure`, pods with and without SASL reach each other. */
function requiresSasl({ spec }) {
  const ports = nodeContainerOf(spec.template.spec).ports.map(({ name }) => name)
  return hasUser(spec.template.spec) && ports.includes('clients') && !ports.includes('secure')
}

function hasUser(spec) {
  return nodeContainerOf(spec)?.env?.some(({ name }) => name === 'SLUICE_USER') === true
}

function nodeContainerOf({ containers }) {
  return containers.find(({ name }) => name === 'sluice')
}

function namesOf(nodes) {
  return nodes.map(({ name }) => name).join(', ')
}
