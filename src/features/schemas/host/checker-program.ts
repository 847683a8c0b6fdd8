/**
 * The entry point of the worker thread that parses and checks schemas. `schema-thread.ts` starts it and
 * sends it requests.
 */
import { parentPort } from 'node:worker_threads'
import { checkSchema } from '../core/checker.ts'
import { type CheckRequest } from '../core/check-request.ts'
import { type CheckerMessage } from './schema-thread.ts'

function post(message: CheckerMessage): void {
  parentPort?.postMessage(message)
}

parentPort?.on('message', (request: CheckRequest) => {
  post(checkSchema(request))
})
post('ready')
