# Three nodes, each both broker and controller, on three hosts, with SASL and without TLS.
# The first pod generates the password of the user admin, in the Secret sluice-admin.
#
#   kubectl apply -f cluster/kubernetes/sluice.yaml
#   kubectl exec sluice-0 -- node scripts/entry/sluice.js topic list
#
# Before the first start, set your image (three times) and your storage class in a copy: see docs/operate/docker-kubernetes.md.
#
# Generated from the default values of cluster/helm/sluice. After a change to the chart, run:
#   INTEROP=all npm test -- test/interop/helm-chart --update
---
# Source: sluice/templates/statefulsets.yaml
# Evict one node at a time: the others keep every partition writable.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: sluice
  labels:
    app.kubernetes.io/instance: sluice
    app.kubernetes.io/name: sluice
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app: sluice
---
# Source: sluice/templates/rbac.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: sluice
  labels:
    app.kubernetes.io/instance: sluice
    app.kubernetes.io/name: sluice
---
# Source: sluice/templates/rollout.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: sluice-rollout
  labels:
    app.kubernetes.io/instance: sluice
    app.kubernetes.io/name: sluice
---
# Source: sluice/templates/secret.yaml
# The first pod writes the user name and a random password here.
apiVersion: v1
kind: Secret
metadata:
  name: sluice-admin
  labels:
    app.kubernetes.io/instance: sluice
    app.kubernetes.io/name: sluice
  annotations:
    helm.sh/resource-policy: keep

---
# Source: sluice/templates/config.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: sluice-config
  labels:
    app.kubernetes.io/instance: sluice
    app.kubernetes.io/name: sluice
data:
  node.yaml: "{}"
  release.json: "{\"controllerCount\":3,\"external\":null,\"hasDedicatedControllers\":false,\"listeners\":[],\"name\":\"sluice\",\"protocol\":\"SASL_PLAINTEXT\",\"rackLabel\":\"\",\"securingRound\":0,\"securityExceptions\":[],\"superUsers\":[],\"volumeCount\":1}"
  start.mjs: |
    // The command of every pod. It prepares the node and then runs `sluice start` in this process, which receives SIGTERM.
    import { readFileSync, rmSync, writeFileSync } from 'node:fs'
    import { setTimeout as sleep } from 'node:timers/promises'
    import { command, retry } from './clients.mjs'
    import { formatIfNew, joinQuorum, recordClusterId } from './identity.mjs'
    import { placementOf } from './placement.mjs'
    import { isSecuring, nodeOf, settingsOf } from './settings.mjs'

    const { env } = process
    const configPath = `${import.meta.dirname}/node.yaml`
    // A node warns of a file without settings.
    const configOptions = readFileSync(configPath, 'utf8') === '{}' ? [] : [`--config=${configPath}`]
    const release = JSON.parse(readFileSync(`${import.meta.dirname}/release.json`, 'utf8'))
    const node = nodeOf(release, env)
    /** The startup probe waits for this file during the securing rounds. */
    const inQuorumPath = '/tmp/in-quorum'
    if (isSecuring(release)) rmSync(inQuorumPath, { force: true })

    // Process 1 of a container ignores a signal that has no handler.
    const stop = () => process.exit(0)
    process.on('SIGTERM', stop)
    try {
      Object.assign(env, settingsOf(release, env, await placementOf(release, node)))
      if (release.protocol.startsWith('SASL_') && env.SLUICE_PASSWORD.endsWith('\n'))
        console.error(
          'The password in the SASL Secret ends with a newline, which clients must send too.',
        )
      await formatIfNew(release, node, configOptions)
    } catch (cause) {
      console.error(cause.message)
      process.exit(1)
    }

    // A formatted node does not depend on the API server, so this continues in the background. It gets a head start,
    // because loading the server blocks the event loop.
    const report = (cause) => console.error(cause.message)
    const recorded = retry('the Kubernetes API', () => recordClusterId(release)).catch(report)
    await Promise.race([recorded, sleep(2000)])
    process.off('SIGTERM', stop)

    process.argv = [process.execPath, command, 'start', ...configOptions]
    // The import resolves when the node is ready, or has failed to start.
    await import(command)
    if (process.exitCode) process.exit()
    joinQuorum(release, node)
      .then(() => isSecuring(release) && writeFileSync(inQuorumPath, ''))
      .catch(report)
  settings.mjs: |
    // Derives a node's ID, roles and settings from the release (release.json) and the name of its pod. Has no side effects.

    /** Dedicated controllers are numbered from here. IDs from 1000 belong to additional broker processes. */
    const firstControllerId = 900

    /**
     * The listeners of the nodes in each `securingRound`. The first of each list carries the traffic between nodes. The
     * secured listeners open beside the plain ones, the nodes move to them, and the plain ones close.
     */
    const rounds = [
      { client: ['CLIENT'], controller: ['CONTROLLER'] },
      { client: ['CLIENT', 'SECURE'], controller: ['CONTROLLER', 'QUORUM'] },
      { client: ['SECURE', 'CLIENT'], controller: ['QUORUM', 'CONTROLLER'] },
      { client: ['SECURE'], controller: ['QUORUM'] },
    ]
    const ports = { CLIENT: 7092, CONTROLLER: 7093, SECURE: 7095, QUORUM: 7096 }

    /** The node ID and the address of each controller. */
    export function controllersOf(release, namespace) {
      const set = release.hasDedicatedControllers ? `${release.name}-controller` : release.name
      const [listener] = rounds[release.securingRound].controller
      return Array.from({ length: release.controllerCount }, (_, ordinal) => {
        const { id, host } = nodeOf(release, { POD: `${set}-${ordinal}`, NAMESPACE: namespace })
        return { id, address: `${host}:${ports[listener]}` }
      })
    }

    export function nodeOf(release, { POD, NAMESPACE }) {
      const [, set, digits] = /^(.+)-(\d+)$/.exec(POD)
      const ordinal = Number(digits)
      const isBroker = set === release.name
      return {
        id: isBroker ? ordinal : firstControllerId + ordinal,
        host: `${POD}.${set}.${NAMESPACE}.svc`,
        isBroker,
        isController: release.hasDedicatedControllers ? !isBroker : ordinal < release.controllerCount,
      }
    }

    /** The log directories of a broker, one on each of its volumes. */
    export function logDirectoriesOf(release, env) {
      const count = nodeOf(release, env).isBroker ? release.volumeCount : 1
      return Array.from(
        { length: count },
        (_, index) => `${env.DATA_DIR}${index ? `-${index}` : ''}/records`,
      )
    }

    /** The node's settings as environment variables, which keeps the password out of files and of the command line. */
    export function settingsOf(release, env, { rack, externalAddress }) {
      const { id, host, isBroker, isController } = nodeOf(release, env)
      const { client, controller } = rounds[release.securingRound]
      const all = listenersOf(release)
      const own = all
        .filter(({ name }) => (controller.includes(name) ? isController : isBroker))
        .map((one) => ({
          ...one,
          address: one.name === 'EXTERNAL' ? externalAddress : `${host}:${one.port}`,
        }))
        .filter(({ address }) => address)
      // `config` may have settings for the external listener while it is disabled.
      const protocols = { EXTERNAL: release.protocol }
      for (const { name, protocol } of all) protocols[name] = protocol
      const settings = {
        'node.id': id,
        'process.roles': [isBroker && 'broker', isController && 'controller'].filter(Boolean),
        listeners: own.map(({ name, port }) => `${name}://${env.LISTEN_ADDRESS}:${port}`),
        'advertised.listeners': own.map(({ name, address }) => `${name}://${address}`),
        'listener.security.protocol.map': Object.entries(protocols).map((entry) => entry.join(':')),
        'security.exceptions': exceptionsOf(release),
        'controller.listener.names': controller,
        ...(isBroker && { 'inter.broker.listener.name': client[0] }),
        'http.listener': `${env.LISTEN_ADDRESS}:7080`,
        ...(isSecuring(release) && { 'http.anonymous.enable': true }),
        'controller.quorum.bootstrap.servers': controllersOf(release, env.NAMESPACE).map(
          ({ address }) => address,
        ),
        'log.dirs': logDirectoriesOf(release, env),
        'metadata.log.dir': `${env.DATA_DIR}/metadata`,
        ...(rack && { 'broker.rack': rack }),
        ...(release.protocol.endsWith('SSL') && {
          'ssl.keystore.location': env.SLUICE_TLS_CERT,
          'ssl.key.location': env.SLUICE_TLS_KEY,
          'ssl.truststore.location': env.SLUICE_TLS_CA,
        }),
        ...(release.protocol.startsWith('SASL_') && saslSettings(release, env)),
      }
      for (const listener of own)
        for (const [key, value] of Object.entries(listenerSettings(listener, env)))
          settings[`listener.name.${listener.name}.${key}`] = value
      return Object.fromEntries(
        Object.entries(settings).map(([key, value]) => [
          `SLUICE_${key.replaceAll('.', '_').toUpperCase()}`,
          String(value),
        ]),
      )
    }

    /** Never empty, because an upgraded node requires a choice, which the chart has already asked for. */
    function exceptionsOf({ protocol, listeners, securityExceptions }) {
      const isOpen =
        !protocol.startsWith('SASL_') || listeners.some((one) => one.authentication === 'none')
      const all = [...(isOpen ? ['anonymous-clients'] : []), ...securityExceptions]
      return all.length > 0 ? all : ['none']
    }

    /** Whether the plain listeners are still open beside the secured ones. */
    export function isSecuring({ securingRound }) {
      return securingRound === 1 || securingRound === 2
    }

    /** The listeners of all nodes. `protocol` is that of the release, unless a listener has its own values. */
    function listenersOf(release) {
      const { client, controller } = rounds[release.securingRound]
      const inherited = isSecuring(release) ? 'PLAINTEXT' : release.protocol
      const fixed = [...client, ...controller].map((name) => {
        const protocol = name === 'SECURE' || name === 'QUORUM' ? release.protocol : inherited
        // Without SASL, only a certificate distinguishes a node from a client.
        const needsCertificate = controller.includes(name) && protocol === 'SSL'
        return {
          name,
          port: ports[name],
          protocol,
          ...(needsCertificate && { authentication: 'certificate' }),
        }
      })
      const added = release.listeners.map((listener) => {
        const { tls = Boolean(listener.secretName) || inherited.endsWith('SSL'), authentication } =
          listener
        const hasSasl = authentication ? authentication === 'sasl' : inherited.startsWith('SASL_')
        const protocol = `${hasSasl ? 'SASL_' : ''}${tls ? 'SSL' : 'PLAINTEXT'}`
        return { ...listener, name: listener.name.toUpperCase(), protocol }
      })
      return [...fixed, ...added]
    }

    function listenerSettings({ name, secretName, authentication, mechanisms }, env) {
      const directory = `${env.LISTENER_TLS_DIR}/${name.toLowerCase()}`
      return {
        ...(secretName && {
          'ssl.keystore.location': `${directory}/tls.crt`,
          'ssl.key.location': `${directory}/tls.key`,
        }),
        ...(authentication === 'certificate' && { 'ssl.client.auth': 'required' }),
        ...(mechanisms && { 'sasl.enabled.mechanisms': mechanisms }),
      }
    }

    function saslSettings(release, { SLUICE_USER: user, SLUICE_PASSWORD: password }) {
      if (!user || user !== user.trim() || user.includes(';'))
        throw new Error(
          `The username ${JSON.stringify(user)} in the SASL Secret must not be empty, contain a semicolon, or start or end with whitespace. Create the Secret again.`,
        )
      if (!password)
        throw new Error('The password in the SASL Secret is empty. Create the Secret again.')
      const anonymous = isSecuring(release) ? ['User:ANONYMOUS'] : []
      return {
        'sasl.jaas.config': `org.apache.kafka.common.security.scram.ScramLoginModule required username=${quoted(user)} password=${quoted(password)};`,
        'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
        'super.users': [`User:${user}`, ...release.superUsers, ...anonymous].join(';'),
      }
    }

    /** A JAAS string. Octal escapes work for every character that would end it. */
    function quoted(text) {
      const escape = (character) => `\\${character.charCodeAt(0).toString(8).padStart(3, '0')}`
      return `"${text.replaceAll(/["\\\r\n]/g, escape)}"`
    }
  identity.mjs: |
    // Formats an empty volume, and adds a new controller to the quorum.
    //
    // The ConfigMap NAME-identity holds the cluster ID, the initial controllers, and the volume that each of them claimed.
    // A directory ID is given to one volume only: on a second, the controller would have forgotten its votes.
    import { randomBytes } from 'node:crypto'
    import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
    import { kubernetes, namespacePath, retry, sluice } from './clients.mjs'
    import { controllersOf, logDirectoriesOf } from './settings.mjs'

    const { env } = process
    const markerPath = `${env.DATA_DIR}/metadata/sluice.properties`
    /** Identifies the volume until it is formatted, so that an interrupted first start can repeat its claim. */
    const claimPath = `${env.DATA_DIR}/claim`
    /** Exists once the node has been a voter. A voter that an operator removes must not add itself again. */
    const joinedPath = `${env.DATA_DIR}/joined`

    const randomId = () => randomBytes(16).toString('base64url')
    const identityPath = ({ name }) => `${namespacePath}/configmaps/${name}-identity`

    function markerValue(key) {
      return new RegExp(`^${key}=(.+)$`, 'm').exec(readFileSync(markerPath, 'utf8'))[1]
    }

    export async function formatIfNew(release, node, configOptions) {
      if (!existsSync(markerPath)) {
        if (!existsSync(claimPath) || readFileSync(claimPath, 'utf8') === '')
          writeFileSync(claimPath, randomId(), { flush: true })
        const volume = readFileSync(claimPath, 'utf8')
        const { data, isInitial } = await retry('the cluster ID', () => claim(release, node, volume))
        const quorum = isInitial
          ? `--initial-controllers=${data.controllers}`
          : '--no-initial-controllers'
        await sluice(
          'format',
          ...configOptions,
          `--cluster-id=${data['cluster-id']}`,
          quorum,
          '--ignore-formatted',
        )
        if (isInitial) writeFileSync(joinedPath, '')
        else if (node.isController)
          console.error(
            `Node ${node.id} has an empty volume and joins the existing cluster ${data['cluster-id']}. If you deleted all volumes to start a new cluster, uninstall Sluice and delete the volumes and the ConfigMap ${release.name}-identity.`,
          )
      } else if (node.isBroker && release.volumeCount > 1) {
        // A volume was added or replaced.
        const isFormatted = (directory) => existsSync(`${directory}/sluice.properties`)
        if (!logDirectoriesOf(release, env).every(isFormatted))
          await sluice('format', ...configOptions, '--ignore-formatted')
      }
      rmSync(claimPath, { force: true })
    }

    async function claim(release, node, volume) {
      const { metadata, data = {} } = await kubernetes(identityPath(release))
      if (data['cluster-id'] === undefined) {
        if (!node.isController) throw new Error('No controller has started yet.')
        data['cluster-id'] = randomId()
        data.controllers = controllersOf(release, env.NAMESPACE)
          .map(({ id, address }) => `${id}@${address}:${randomId()}`)
          .join(',')
      }
      const key = `volume-${node.id}`
      const isListed = (data.controllers ?? '').split(',').some((one) => one.startsWith(`${node.id}@`))
      if (node.isController && isListed && data[key] === undefined) {
        data[key] = volume
        await update(release, metadata, data)
      }
      return { data, isInitial: data[key] === volume }
    }

    /** Fails with a conflict if another pod has changed the ConfigMap since it was read. */
    function update(release, { resourceVersion }, data) {
      return kubernetes(identityPath(release), { metadata: { resourceVersion }, data })
    }

    /** Restores the cluster ID of a ConfigMap that is newer than the volumes. All empty volumes then join that cluster. */
    export async function recordClusterId(release) {
      const id = markerValue('cluster.id')
      const { metadata, data = {} } = await kubernetes(identityPath(release))
      if (data['cluster-id'] === undefined) await update(release, metadata, { 'cluster-id': id })
      else if (data['cluster-id'] !== id)
        console.error(
          `This volume belongs to cluster ${id}, but the ConfigMap ${metadata.name} names ${data['cluster-id']}. If the volume is right, remove the ConfigMap's data and restart this pod.`,
        )
    }

    /**
     * Makes a new controller a voter, and gives the quorum the new address of one whose `securingRound` has changed.
     * Replacing the voter of a lost volume is left to the operator.
     */
    export async function joinQuorum(release, { id, isController }) {
      if (!isController) return rmSync(joinedPath, { force: true })
      if (existsSync(joinedPath) && release.securingRound === 0) return
      const { address } = controllersOf(release, env.NAMESPACE).find((one) => one.id === id)
      await retry('this controller to become a voter', async () => {
        const voter = (await sluice('quorum', 'status')).voters.find((one) => one.id === id)
        if (voter === undefined) {
          if (!existsSync(joinedPath)) await sluice('quorum', 'add-voter', String(id))
        } else if (voter.directoryId !== markerValue('directory.id'))
          console.error(
            `Voter ${id} belongs to a lost volume. To replace it: sluice quorum remove-voter ${id} && sluice quorum add-voter ${id}`,
          )
        else if (release.securingRound > 0 && voter.endpoint !== address) {
          // If the pod stops between the two commands, its next start adds the voter.
          rmSync(joinedPath, { force: true })
          await sluice('quorum', 'remove-voter', String(id))
          await sluice('quorum', 'add-voter', String(id))
        }
      })
      writeFileSync(joinedPath, '')
    }
  placement.mjs: |
    // Looks up a broker's rack and external address in the Kubernetes API.
    import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
    import { kubernetes, namespacePath, retry } from './clients.mjs'

    const { env } = process
    const savedPath = `${env.DATA_DIR}/placement.json`

    /** The result is saved on the volume, so that a broker can restart on the same host while the API server is down. */
    export async function placementOf(release, node) {
      const { rackLabel, external } = release
      if (!node.isBroker || !(rackLabel || external)) return {}
      const key = JSON.stringify([env.KUBERNETES_NODE, rackLabel, external])
      return retry('the rack and the external address', async () => {
        try {
          const placement = {
            rack: rackLabel && (await rackOf(rackLabel)),
            externalAddress: external && (await externalAddressOf(release, node)),
          }
          save({ key, placement })
          return placement
        } catch (cause) {
          const isOutage = cause.code !== undefined || cause.status >= 500
          const saved = existsSync(savedPath) && JSON.parse(readFileSync(savedPath, 'utf8'))
          if (!isOutage || saved.key !== key) throw cause
          console.error(`Using the rack and the address of the last start: ${cause.message}`)
          return saved.placement
        }
      })
    }

    function save(value) {
      try {
        writeFileSync(`${savedPath}.next`, JSON.stringify(value), { flush: true })
        renameSync(`${savedPath}.next`, savedPath)
      } catch (cause) {
        // A broker with a full disk must start, so that records can be deleted.
        console.error(`Cannot write ${savedPath}: ${cause.message}`)
      }
    }

    async function rackOf(label) {
      const { metadata } = await kubernetes(`/api/v1/nodes/${env.KUBERNETES_NODE}`)
      if (metadata.labels?.[label]) return metadata.labels[label]
      throw new Error(
        `The Kubernetes node ${env.KUBERNETES_NODE} has no label ${label}. Add it, or change racks.nodeLabel.`,
      )
    }

    async function externalAddressOf({ name, external }, { id }) {
      const service = await kubernetes(`${namespacePath}/services/${name}-external-${id}`)
      const [{ port, nodePort }] = service.spec.ports
      const isNodePort = external.type === 'NodePort'
      const [ingress] = service.status.loadBalancer?.ingress ?? []
      const host =
        external.host.replaceAll('{id}', id) ||
        (isNodePort ? await hostAddress() : (ingress?.hostname ?? ingress?.ip))
      if (!host)
        throw new Error(
          `The Service ${service.metadata.name} has no address yet. If it does not get one, set external.host.`,
        )
      return `${host.includes(':') ? `[${host}]` : host}:${isNodePort ? nodePort : port}`
    }

    async function hostAddress() {
      const { addresses = [] } = (await kubernetes(`/api/v1/nodes/${env.KUBERNETES_NODE}`)).status
      const ofType = (wanted) => addresses.find(({ type }) => type === wanted)?.address
      return ofType('ExternalIP') ?? ofType('InternalIP')
    }
  credentials.mjs: |
    // Fills the Secret NAME-admin with a random password, unless another pod has. It runs before the node's container, whose
    // variables come from that Secret. The templates thus contain no random value, and the plain manifest no password.
    import { randomBytes } from 'node:crypto'
    import { kubernetes, namespacePath, retry } from './clients.mjs'

    const { env } = process
    const path = `${namespacePath}/secrets/${env.SECRET}`

    async function generate() {
      const { metadata, data = {} } = await kubernetes(path)
      if (data.password !== undefined) return
      // With the version, the change fails if another pod has been faster.
      await kubernetes(path, {
        metadata: { resourceVersion: metadata.resourceVersion },
        stringData: { username: 'admin', password: randomBytes(24).toString('hex') },
      })
    }

    process.on('SIGTERM', () => process.exit(1))
    // A restart does not depend on the API server.
    if (env.SLUICE_PASSWORD === undefined) await retry('the password', generate)
  clients.mjs: |
    // Access to the Kubernetes API, as the pod's service account, and to the Sluice cluster, through the sluice command.
    import { execFile } from 'node:child_process'
    import { once } from 'node:events'
    import { readFileSync } from 'node:fs'
    import { request } from 'node:https'
    import { resolve } from 'node:path'
    import { text } from 'node:stream/consumers'
    import { setTimeout as sleep } from 'node:timers/promises'
    import { promisify } from 'node:util'

    const { env } = process

    /** The sluice command, in the working directory of the image. */
    export const command = resolve('scripts/entry/sluice.js')
    export const namespacePath = `/api/v1/namespaces/${env.NAMESPACE}`
    export const statefulSetPath = (name) =>
      `/apis/apps/v1/namespaces/${env.NAMESPACE}/statefulsets/${name}`

    /** Runs a sluice command and returns its JSON output. */
    export async function sluice(...args) {
      const options = { timeout: 120_000, maxBuffer: 2 ** 28 }
      try {
        const { stdout } = await promisify(execFile)('node', [command, ...args, '--json'], options)
        return JSON.parse(stdout)
      } catch (cause) {
        const reason = `${cause.stderr ?? ''}${cause.stdout ?? ''}`.trim() || cause.message
        throw new Error(`sluice ${args[0]} failed: ${reason}`, { cause })
      }
    }

    /** Reads a resource, or sends a change, by default as a merge patch. An error from the API server has the HTTP `status`. */
    export async function kubernetes(path, change, method = change === undefined ? 'GET' : 'PATCH') {
      const credential = (name) => readFileSync(`${env.SERVICE_ACCOUNT_DIR}/${name}`, 'utf8')
      const sent = change === undefined ? '' : JSON.stringify(change)
      const outgoing = request({
        host: env.KUBERNETES_SERVICE_HOST,
        port: env.KUBERNETES_SERVICE_PORT,
        method,
        path,
        ca: credential('ca.crt'),
        headers: {
          authorization: `Bearer ${credential('token')}`,
          'content-type': method === 'PATCH' ? 'application/merge-patch+json' : 'application/json',
          'content-length': Buffer.byteLength(sent),
        },
        agent: false,
        signal: AbortSignal.timeout(10_000),
      })
      const [response] = await once(outgoing.end(sent), 'response')
      const body = await text(response)
      const status = response.statusCode
      if (status >= 200 && status < 300) return JSON.parse(body)
      throw Object.assign(new Error(`${method} ${path} returned ${status}: ${body}`), { status })
    }

    /** Repeats `attempt` until it succeeds, and logs each new reason. Rejects after five minutes. */
    export async function retry(what, attempt) {
      const deadlineMs = performance.now() + 300_000
      let reason
      for (let pauseMs = 250; ; pauseMs = Math.min(2 * pauseMs, 10_000)) {
        try {
          return await attempt()
        } catch (cause) {
          if (performance.now() > deadlineMs)
            throw new Error(`Timed out waiting for ${what}: ${cause.message}`, { cause })
          if (cause.message !== reason) console.error(`Waiting for ${what}: ${cause.message}`)
          reason = cause.message
        }
        await sleep(pauseMs)
      }
    }
---
# Source: sluice/templates/config.yaml
# The pods record the cluster ID and the initial controllers here. Keep it for as long as the volumes exist.
apiVersion: v1
kind: ConfigMap
metadata:
  name: sluice-identity
  labels:
    app.kubernetes.io/instance: sluice
    app.kubernetes.io/name: sluice
  annotations:
    helm.sh/resource-policy: keep

---
# Source: sluice/templates/rollout.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: sluice-rollout
  labels:
    app.kubernetes.io/instance: sluice
    app.kubernetes.io/name: sluice
data:
  release.json: "{\"controllerCount\":3,\"external\":null,\"hasDedicatedControllers\":false,\"listeners\":[],\"name\":\"sluice\",\"protocol\":\"SASL_PLAINTEXT\",\"rackLabel\":\"\",\"securingRound\":0,\"securityExceptions\":[],\"superUsers\":[],\"volumeCount\":1}"
  rollout.mjs: |
    // Replaces the pods of the nodes after their template has changed. Kubernetes' own rolling update stops a healthy pod
    // while another is down, and never gets past a pod that cannot become ready on its own.
    //
    // This program's pod is ready once the rollout is complete, which is what `helm --wait` waits for.
    import { createServer } from 'node:http'
    import { setTimeout as sleep } from 'node:timers/promises'
    import { kubernetes, namespacePath, statefulSetPath } from './clients.mjs'
    import { planRollout } from './rollout-plan.mjs'

    const { env } = process
    const names = env.STATEFUL_SETS.split(',')
    const pollMs = 3000
    let isComplete = false

    async function step() {
      const sets = await Promise.all(names.map((name) => kubernetes(statefulSetPath(name))))
      const selector = encodeURIComponent(`app in (${names.join()})`)
      const { items } = await kubernetes(`${namespacePath}/pods?labelSelector=${selector}`)
      const minReadyMs = 1000 * Number(env.MIN_READY_SECONDS)
      const plan = planRollout(sets, items, { nowMs: Date.now(), minReadyMs })
      // A node that fails after the rollout is no fault of this pod.
      const isUpdated = sets.every(({ spec, status }) => status?.updatedReplicas === spec.replicas)
      isComplete = plan.isDone === true || (isComplete && isUpdated)
      for (const { name, uid } of plan.broken ?? [])
        await kubernetes(`${namespacePath}/pods/${name}`, { preconditions: { uid } }, 'DELETE')
      if (plan.healthy !== undefined) await evict(plan.healthy)
      return plan.status
    }

    /** An eviction respects the disruption budget, so it cannot race with the drain of a Kubernetes node. */
    async function evict({ name, uid }) {
      const eviction = {
        apiVersion: 'policy/v1',
        kind: 'Eviction',
        metadata: { name },
        deleteOptions: { preconditions: { uid } },
      }
      await kubernetes(`${namespacePath}/pods/${name}/eviction`, eviction, 'POST')
    }

    process.on('SIGTERM', () => process.exit(0))
    createServer((_, response) => response.writeHead(isComplete ? 200 : 503).end()).listen(7080)
    for (let logged; ; await sleep(pollMs)) {
      const status = await step().catch((cause) => `Retrying: ${cause.message}`)
      if (status !== logged) console.log(status)
      logged = status
    }
  rollout-plan.mjs: |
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
  clients.mjs: |
    // Access to the Kubernetes API, as the pod's service account, and to the Sluice cluster, through the sluice command.
    import { execFile } from 'node:child_process'
    import { once } from 'node:events'
    import { readFileSync } from 'node:fs'
    import { request } from 'node:https'
    import { resolve } from 'node:path'
    import { text } from 'node:stream/consumers'
    import { setTimeout as sleep } from 'node:timers/promises'
    import { promisify } from 'node:util'

    const { env } = process

    /** The sluice command, in the working directory of the image. */
    export const command = resolve('scripts/entry/sluice.js')
    export const namespacePath = `/api/v1/namespaces/${env.NAMESPACE}`
    export const statefulSetPath = (name) =>
      `/apis/apps/v1/namespaces/${env.NAMESPACE}/statefulsets/${name}`

    /** Runs a sluice command and returns its JSON output. */
    export async function sluice(...args) {
      const options = { timeout: 120_000, maxBuffer: 2 ** 28 }
      try {
        const { stdout } = await promisify(execFile)('node', [command, ...args, '--json'], options)
        return JSON.parse(stdout)
      } catch (cause) {
        const reason = `${cause.stderr ?? ''}${cause.stdout ?? ''}`.trim() || cause.message
        throw new Error(`sluice ${args[0]} failed: ${reason}`, { cause })
      }
    }

    /** Reads a resource, or sends a change, by default as a merge patch. An error from the API server has the HTTP `status`. */
    export async function kubernetes(path, change, method = change === undefined ? 'GET' : 'PATCH') {
      const credential = (name) => readFileSync(`${env.SERVICE_ACCOUNT_DIR}/${name}`, 'utf8')
      const sent = change === undefined ? '' : JSON.stringify(change)
      const outgoing = request({
        host: env.KUBERNETES_SERVICE_HOST,
        port: env.KUBERNETES_SERVICE_PORT,
        method,
        path,
        ca: credential('ca.crt'),
        headers: {
          authorization: `Bearer ${credential('token')}`,
          'content-type': method === 'PATCH' ? 'application/merge-patch+json' : 'application/json',
          'content-length': Buffer.byteLength(sent),
        },
        agent: false,
        signal: AbortSignal.timeout(10_000),
      })
      const [response] = await once(outgoing.end(sent), 'response')
      const body = await text(response)
      const status = response.statusCode
      if (status >= 200 && status < 300) return JSON.parse(body)
      throw Object.assign(new Error(`${method} ${path} returned ${status}: ${body}`), { status })
    }

    /** Repeats `attempt` until it succeeds, and logs each new reason. Rejects after five minutes. */
    export async function retry(what, attempt) {
      const deadlineMs = performance.now() + 300_000
      let reason
      for (let pauseMs = 250; ; pauseMs = Math.min(2 * pauseMs, 10_000)) {
        try {
          return await attempt()
        } catch (cause) {
          if (performance.now() > deadlineMs)
            throw new Error(`Timed out waiting for ${what}: ${cause.message}`, { cause })
          if (cause.message !== reason) console.error(`Waiting for ${what}: ${cause.message}`)
          reason = cause.message
        }
        await sleep(pauseMs)
      }
    }
---
# Source: sluice/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: sluice
  labels:
    app.kubernetes.io/instance: sluice
    app.kubernetes.io/name: sluice
rules:
  - apiGroups: ['']
    resources: [configmaps]
    resourceNames: [sluice-identity]
    verbs: [get, patch]
  - apiGroups: ['']
    resources: [secrets]
    resourceNames: [sluice-admin]
    verbs: [get, patch]
---
# Source: sluice/templates/rollout.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: sluice-rollout
  labels:
    app.kubernetes.io/instance: sluice
    app.kubernetes.io/name: sluice
rules:
  - apiGroups: [apps]
    resources: [statefulsets]
    resourceNames: ["sluice"]
    verbs: [get]
  - apiGroups: ['']
    resources: [pods]
    verbs: [list]
  - apiGroups: ['']
    resources: [pods]
    resourceNames: ["sluice-0","sluice-1","sluice-2"]
    verbs: [delete]
  - apiGroups: ['']
    resources: [pods/eviction]
    resourceNames: ["sluice-0","sluice-1","sluice-2"]
    verbs: [create]
---
# Source: sluice/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: sluice
  labels:
    app.kubernetes.io/instance: sluice
    app.kubernetes.io/name: sluice
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: sluice
subjects:
  - kind: ServiceAccount
    name: sluice

---
# Source: sluice/templates/rollout.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: sluice-rollout
  labels:
    app.kubernetes.io/instance: sluice
    app.kubernetes.io/name: sluice
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: sluice-rollout
subjects:
  - kind: ServiceAccount
    name: sluice-rollout
---
# Source: sluice/templates/services.yaml
apiVersion: v1
kind: Service
metadata:
  name: sluice
  labels:
    app.kubernetes.io/instance: sluice
    app.kubernetes.io/name: sluice
spec:
  clusterIP: None
  # Nodes must resolve each other's DNS names to become ready.
  publishNotReadyAddresses: true
  selector:
    app: sluice
  ports:
    - name: clients
      port: 7092
    - name: quorum
      port: 7093
    - name: http
      port: 7080
---
# Source: sluice/templates/services.yaml
# For the first connection of a client, and for the HTTP port. It selects only brokers that are ready.
apiVersion: v1
kind: Service
metadata:
  name: sluice-bootstrap
  labels:
    app.kubernetes.io/instance: sluice
    app.kubernetes.io/name: sluice
spec:
  selector:
    app: sluice
  ports:
    - name: clients
      port: 7092
    - name: http
      port: 7080

---
# Source: sluice/templates/rollout.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: sluice-rollout
  labels:
    app.kubernetes.io/instance: sluice
    app.kubernetes.io/name: sluice
spec:
  replicas: 1
  # Two of these pods could each replace a node. With an image that cannot be pulled, none replaces any.
  strategy:
    type: Recreate
  # A rollout lasts as long as the nodes need to catch up.
  progressDeadlineSeconds: 86400
  selector:
    matchLabels:
      app: sluice-rollout
  template:
    metadata:
      labels:
        app: sluice-rollout
        app.kubernetes.io/instance: sluice
        app.kubernetes.io/name: sluice
      annotations:
        checksum/nodes: bc52570ecdf3dd54d73bb5bd45cedd966493a7db050be99218161d91629296c1
    spec:
      serviceAccountName: sluice-rollout
      enableServiceLinks: false
      securityContext:
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 1000
        runAsNonRoot: true
        runAsUser: 1000
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: rollout
          image: "sluice"
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          command: [node, /etc/sluice/chart/rollout.mjs]
          env:
            - name: NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: SERVICE_ACCOUNT_DIR
              value: /var/run/secrets/kubernetes.io/serviceaccount
            - name: STATEFUL_SETS
              value: sluice
            - name: MIN_READY_SECONDS
              value: "35"
          readinessProbe:
            httpGet:
              port: 7080
            periodSeconds: 3
          resources:
            requests: { cpu: '0', memory: 64Mi }
            limits: { memory: 1Gi }
          volumeMounts:
            - name: chart
              mountPath: /etc/sluice/chart
      volumes:
        - name: chart
          configMap:
            name: sluice-rollout

---
# Source: sluice/templates/statefulsets.yaml
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: sluice
  labels:
    app.kubernetes.io/instance: sluice
    app.kubernetes.io/name: sluice
spec:
  serviceName: sluice
  replicas: 3
  # The first node is ready only once a majority of the controllers is running.
  podManagementPolicy: Parallel
  # The Deployment sluice-rollout replaces the pods.
  updateStrategy:
    type: OnDelete
    rollingUpdate: null
  selector:
    matchLabels:
      app: sluice
  template:
    metadata:
      labels:
        app: sluice
        app.kubernetes.io/instance: sluice
        app.kubernetes.io/name: sluice
      annotations:
        checksum/config: 67216d14cee13620eae67e55d2c9a355c2b5518b8aba43ccb195dcfa9943a829
        kubectl.kubernetes.io/default-container: sluice
        prometheus.io/port: "7080"
        prometheus.io/scrape: "true"
    spec:
      serviceAccountName: sluice
      terminationGracePeriodSeconds: 40
      enableServiceLinks: false
      securityContext:
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 1000
        runAsNonRoot: true
        runAsUser: 1000
        seccompProfile:
          type: RuntimeDefault
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - labelSelector:
                matchLabels:
                  app: sluice
              topologyKey: kubernetes.io/hostname
      initContainers:
        - name: credentials
          image: "sluice"
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          command: [node, /etc/sluice/chart/credentials.mjs]
          env:
            - name: NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: SERVICE_ACCOUNT_DIR
              value: /var/run/secrets/kubernetes.io/serviceaccount
            - name: SECRET
              value: sluice-admin
            - name: SLUICE_PASSWORD
              valueFrom:
                secretKeyRef:
                  name: sluice-admin
                  key: password
                  optional: true
          resources:
            limits:
              memory: 4Gi
            requests:
              cpu: "1"
              memory: 2Gi
          volumeMounts:
            - name: chart
              mountPath: /etc/sluice/chart
      containers:
        - name: sluice
          image: "sluice"
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          command: [node, /etc/sluice/chart/start.mjs]
          env:
            - name: KUBERNETES_NODE
              valueFrom:
                fieldRef:
                  fieldPath: spec.nodeName
            - name: POD
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POD_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
            - name: NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: SERVICE_ACCOUNT_DIR
              value: /var/run/secrets/kubernetes.io/serviceaccount
            - name: SLUICE_BOOTSTRAP
              value: sluice.$(NAMESPACE).svc:7092
            - name: SLUICE_PASSWORD
              valueFrom:
                secretKeyRef:
                  name: "sluice-admin"
                  key: password
            - name: SLUICE_USER
              valueFrom:
                secretKeyRef:
                  name: "sluice-admin"
                  key: username
            - name: LISTEN_ADDRESS
              value: "0.0.0.0"
            - name: DATA_DIR
              value: /data
            # Clients may still get the old address of a restarted pod from DNS.
            - name: SLUICE_LEADER_IMBALANCE_DELAY_MS
              value: '30000'
            - name: SLUICE_BROKER_PROCESSES
              value: "1"
          ports:
            - name: clients
              containerPort: 7092
            - name: quorum
              containerPort: 7093
            - name: http
              containerPort: 7080
          # Allows 30 minutes, because a restart during log recovery would only begin it again.
          startupProbe:
            httpGet:
              path: /livez
              port: http
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 360
          readinessProbe:
            httpGet:
              path: /readyz
              port: http
            periodSeconds: 5
            timeoutSeconds: 5
          livenessProbe:
            httpGet:
              path: /livez
              port: http
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          resources:
            limits:
              memory: 4Gi
            requests:
              cpu: "1"
              memory: 2Gi
          volumeMounts:
            - name: data
              mountPath: /data
            - name: chart
              mountPath: /etc/sluice/chart
            - name: tmp
              mountPath: /tmp
      volumes:
        - name: chart
          configMap:
            name: sluice-config
        - name: tmp
          emptyDir: {}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 100Gi
