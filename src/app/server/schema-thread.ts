/**
 * The entry point of the worker thread that parses and checks schemas. `edge/system/threads/schema-thread.ts` starts it and
 * sends it requests.
 */
import { parentPort } from 'node:worker_threads'
import { checkSchema } from '../../core/schema/checker.ts'
import { type CheckRequest } from '../../core/schema/check-request.ts'
import { type CheckerMessage } from '../../edge/system/threads/schema-thread.ts'

function post(message: CheckerMessage): void {
  parentPort?.postMessage(message)
}

parentPort?.on('message', (request: CheckRequest) => {
  post(checkSchema(request))
})
post('ready')
