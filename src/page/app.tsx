import { render } from 'preact'

render(<p>Connecting to quorate…</p>, document.body)
