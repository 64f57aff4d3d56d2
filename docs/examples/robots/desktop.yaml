# Writes a note in the editor Mousepad, and saves it through its dialog. It needs X11, Mousepad in English, and tesseract.
# In the root of the repository, after `cargo build --features fleet-tools/x11`:
#   target/debug/fleetctl run docs/examples/robots/desktop.yaml --files shots
# The file must not exist yet. Choose another one with --input '{"path": "/tmp/other.txt"}'.
document:
  dsl: 1.0.3
  namespace: examples
  name: desktop
  version: 1.0.0
  title: Write a note in a desktop editor
input:
  from: '{path: "/tmp/fleet-note.txt", note: "Zoë has paid 120 €."} + .'
do:
  # If the robot dies, its editor ends too, and another robot starts again.
  - write:
      try:
        - editor:
            call: desktop.start
            with: {program: mousepad, arguments: [--disable-server]}
            export: {as: '$context + {editor: .window.id}'}
        - note:
            call: desktop.type
            with: {text: '${ $context.note }'}
        - menu:
            call: desktop.click
            with: {windowId: '${ $context.editor }', text: File}
        - saveAs:
            call: desktop.click
            with: {windowId: '${ $context.editor }', text: Save As}
        - selectName:
            call: desktop.press
            with: {window: Save As, key: Control+a}
        - name:
            call: desktop.type
            with: {text: '${ $context.path }'}
        - confirm:
            call: desktop.press
            with: {key: Enter}
        - saved:
            call: desktop.waitForWindow
            with: {windowId: '${ $context.editor }', window: '${ $context.path | split("/") | last }'}
        - proof:
            call: desktop.screenshot
            with: {windowId: '${ $context.editor }', fileName: note.png}
        - close:
            call: desktop.closeWindow
            with: {windowId: '${ $context.editor }'}
      catch:
        errors: {with: {type: 'https://serverlessworkflow.io/spec/1.0.0/errors/lost'}}
        retry: {limit: {attempt: {count: 3}}}
      # Typing the note twice does no harm.
      metadata: {fleet: {repeat: all}}
  - release:
      call: desktop.release
  - result:
      set: {saved: '${ $context.path }'}
