import type { Emit } from '../model/event.js'
import type { DrillEnvironment } from './environment.js'
import type { FaultRecorder } from './history/store.js'
import type { Measurement, Sink } from './probes/measurement.js'
import { loadInWords } from './report/load.js'

/** The measurement of a whole drill. Each fault has its own recorder. */
export interface Recording {
  measurement: Measurement
  /** Recorder of the current fault. Absent between faults. */
  recorder?: FaultRecorder
  /** Highest revision that was acknowledged during the current fault. */
  acknowledged: number
}

/** Starts measuring and reports the load. Reports each problem of the load clients once. */
export const startRecording = async (
  environment: DrillEnvironment,
  emit: Emit,
  signal: AbortSignal,
): Promise<Recording> => {
  const reported = new Set<string>()
  const recording: Omit<Recording, 'measurement'> = { acknowledged: 0 }
  const sink: Sink = {
    operation: (one) => {
      recording.recorder?.operation(one)
      if (one.outcome === 'ok') {
        recording.acknowledged = Math.max(recording.acknowledged, one.revision ?? 0)
      }
    },
    watchEvent: (one) => recording.recorder?.watchEvent(one),
    problem: (text) => {
      if (reported.has(text)) return
      reported.add(text)
      emit({ type: 'note', level: 'warning', text })
    },
  }

  const measurement = await environment.measure(sink, signal)
  emit({ type: 'note', level: 'info', text: `measuring with ${loadInWords(measurement.load)}` })
  return Object.assign(recording, { measurement })
}
