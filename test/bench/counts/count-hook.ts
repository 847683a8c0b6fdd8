/**
 * Preloaded into each broker by `work-counter.ts`. On every SIGWINCH it writes what the main thread has done since the
 * previous one. Counting calls turns off V8's optimizer, so the heap figure is then an upper bound.
 */
import { renameSync, writeFileSync } from 'node:fs'
import { type HeapProfiler, type Profiler, Session } from 'node:inspector'
import { promiseHooks } from 'node:v8'
import { isMainThread } from 'node:worker_threads'

export interface WorkReport {
  /** The URL of the script, the function's position in it, its name and its number of calls. */
  readonly calls: readonly (readonly [string, number, string, number])[]
  /** The promises that each call site created. */
  readonly promises: readonly (readonly [string, number])[]
  /** The bytes that each function allocated, including those of the built-ins that it called. */
  readonly heap: readonly (readonly [string, number])[]
}

const directory = process.env['WORK_REPORT_DIR']
if (isMainThread && directory !== undefined && process.argv[1]?.includes('server') === true)
  count(directory)

function count(reportDirectory: string): void {
  const session = new Session()
  // A session of the same thread responds synchronously.
  const post = (method: string, parameters?: object): unknown => {
    let result: unknown
    session.post(method, parameters, (_, value) => (result = value))
    return result
  }
  const startSampling = (): unknown =>
    post('HeapProfiler.startSampling', {
      samplingInterval: 4096,
      includeObjectsCollectedByMinorGC: true,
      includeObjectsCollectedByMajorGC: true,
    })
  const promises = new Map<string, number>()
  let isSampling = false
  session.connect()
  const countsHeap = process.env['WORK_KIND'] === 'heap'
  if (!countsHeap) {
    post('Profiler.enable')
    post('Profiler.startPreciseCoverage', { callCount: true })
    promiseHooks.onInit(function onInit() {
      const site = callSiteOf(onInit)
      promises.set(site, (promises.get(site) ?? 0) + 1)
    })
  }
  process.on('SIGWINCH', () => {
    const heap = isSampling
      ? (post('HeapProfiler.stopSampling') as HeapProfiler.StopSamplingReturnType)
      : undefined
    const { result } = countsHeap
      ? { result: [] }
      : (post('Profiler.takePreciseCoverage') as Profiler.TakePreciseCoverageReturnType)
    const bytes = new Map<string, number>()
    if (heap !== undefined) addBytes(bytes, heap.profile.head, '')
    const report: WorkReport = { calls: callsOf(result), promises: [...promises], heap: [...bytes] }
    const path = `${reportDirectory}/${process.pid}`
    writeFileSync(`${path}.new`, JSON.stringify(report))
    if (!countsHeap) post('Profiler.takePreciseCoverage') // Discards the calls of this report.
    startSampling()
    isSampling = true
    promises.clear()
    renameSync(`${path}.new`, path)
  })
}

/** Identifies the code that called a hook by its innermost stack frames. */
function callSiteOf(hook: () => void): string {
  const outer = Object.getOwnPropertyDescriptors(Error)
  const trace = { stack: '' }
  Error.stackTraceLimit = 2
  Error.prepareStackTrace = (_, frames) =>
    frames.map((frame) => `${frame.getFunctionName() ?? ''}@${frame.getPosition()}`).join()
  Error.captureStackTrace(trace, hook)
  const { stack } = trace
  Object.defineProperties(Error, outer)
  return stack
}

function callsOf(scripts: readonly Profiler.ScriptCoverage[]): WorkReport['calls'] {
  return scripts
    .filter(
      ({ url }) => url !== import.meta.url && !/promise_hooks|^node:internal\/errors/.test(url),
    )
    .flatMap(({ url, functions }) =>
      functions.map(
        ({ functionName, ranges: [range] }) =>
          [url, range.startOffset, functionName, range.count] as const,
      ),
    )
}

function addBytes(
  bytes: Map<string, number>,
  node: HeapProfiler.SamplingHeapProfileNode,
  caller: string,
): void {
  const { url, functionName, lineNumber } = node.callFrame
  if (url === import.meta.url) return
  const name = url === '' ? caller : `${url.replace(/.*\//, '')}:${lineNumber + 1} ${functionName}`
  bytes.set(name, (bytes.get(name) ?? 0) + node.selfSize)
  for (const child of node.children) addBytes(bytes, child, name)
}
