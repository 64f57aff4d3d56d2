# How the designer presents each task. The palette has the order of this file. `catalog.rs` explains the keys.

icons:
  bell: M6 17v-6a6 6 0 0 1 12 0v6l2 1H4zM10 21h4
  box: M12 3l8 4v10l-8 4-8-4V7zM4 7l8 4 8-4M12 11v10
  branch: M12 3v7M12 10l-7 5v6M12 10l7 5v6
  browser: M3 4h18v16H3zM3 9h18M7 6.5h.01
  chat: M4 4h16v12H10l-6 5zM8 8h8M8 12h5
  clock: M12 3a9 9 0 1 0 .01 0zM12 7v5l4 2
  cloud: M7 19a5 5 0 0 1-1-9.9 6 6 0 0 1 12 1 4.5 4.5 0 0 1-1 8.9z
  code: M8 7l-5 5 5 5M16 7l5 5-5 5M13 5l-2 14
  database: M4 6a8 3 0 0 0 16 0A8 3 0 0 0 4 6v12a8 3 0 0 0 16 0V6M4 12a8 3 0 0 0 16 0
  document: M5 3h9l5 5v13H5zM9 12h6M9 16h6
  folder: M3 5h6l2 3h10v11H3z
  form: M4 3h16v18H4zM8 8h8M8 12h8M13 17h3
  globe: M12 3a9 9 0 1 0 .01 0zM3 12h18M12 3c-5 5-5 13 0 18 5-5 5-13 0-18
  list: M9 6h11M9 12h11M9 18h11M4 6h1M4 12h1M4 18h1
  mail: M3 5h18v14H3zM3 7l9 6 9-6
  mark: M6 3h12v18l-6-5-6 5z
  parallel: M4 4h16M6 4v16M12 4v16M18 4v16
  pencil: M4 20l1-5L16 4l4 4L9 19zM14 6l4 4
  person: M9 4a4 4 0 1 0 .01 0zM2 21a7 6 0 0 1 14 0M16 11l2 2 4-4
  play: M7 4l13 8-13 8z
  repeat: M4 12V7h16M17 4l3 3-3 3M20 13v4H4M7 14l-3 3 3 3
  scan: M4 8V4h4M16 4h4v4M20 16v4h-4M8 20H4v-4M8 9h8M12 9v7
  screen: M3 4h18v12H3zM12 16v4M8 20h8
  shield: M12 3l8 3v6c0 4-3 7-8 9-5-2-8-5-8-9V6z
  spark: M12 3l2.5 6.5L21 12l-6.5 2.5L12 21l-2.5-6.5L3 12l6.5-2.5z
  table: M3 4h18v16H3zM3 9h18M3 14.5h18M9 4v16
  terminal: M4 6l6 6-6 6M13 18h7
  transfer: M8 20V4M4 8l4-4 4 4M16 4v16M12 16l4 4 4-4
  warning: M12 3l10 17H2zM12 10v4M12 17h.01

groups:
  - title: Flow and data
    icon: branch
    hue: gray
    manual: reference/tasks.md#data-and-order
    tasks:
      - word: for
        title: Repeat for each item
        icon: repeat
        manual: guides/data-flow.md#loops
        words: loop foreach iterate rows batch while collect
      - word: switch
        title: Choose the next task by a condition
        manual: reference/tasks.md#switch
        words: if else condition branch decision case
      - word: approval
        title: Wait for a person's decision
        main: [title, show, by, notify]
        icon: person
        hue: orange
        manual: guides/approvals.md
        words: ask human review confirm manager sign approve
      - word: set
        title: Set data
        icon: pencil
        manual: reference/tasks.md#set
        words: variable assign map transform value
      - {word: wait, title: Wait for some time, icon: clock, manual: reference/tasks.md#wait, words: delay sleep pause timer}
      - {word: try, title: Catch errors and retry, icon: shield, manual: reference/tasks.md#try, words: error exception failure}
      - word: raise
        title: Raise an error
        icon: warning
        hue: red
        manual: reference/tasks.md#raise
        words: fail throw stop exception
      - {word: fork, title: Run parallel branches, icon: parallel, manual: reference/tasks.md#fork, words: concurrent split}
      - {word: do, title: Group tasks, icon: list, manual: reference/tasks.md#do, words: block sequence}
      - word: log
        title: Write to the job's log
        main: [message]
        icon: document
        manual: reference/tasks.md#log
        words: print debug

  - title: Lists
    icon: list
    hue: green
    manual: guides/lists.md
    words: rows records table
    labels: {is: Comparison, by: By column, otherBy: Column of the other list, other: Other list, asText: Compare as text}
    tasks:
      - word: list.filter
        title: Filter rows
        main: [rows, column, is, value]
        with: {rows: '${ .rows }', column: name, is: notEmpty}
        words: select where only
      - {word: list.sort, title: Sort rows, main: [rows, by, descending], with: {rows: '${ .rows }', by: name}, words: order}
      - {word: list.group, title: Count and sum rows, main: [rows, by, sum], with: {rows: '${ .rows }'}, words: total aggregate pivot}
      - {word: list.unique, title: Remove duplicate rows, main: [rows, by], with: {rows: '${ .rows }'}, words: distinct dedupe}
      - word: list.join
        title: Look up rows in another list
        main: [rows, other, by, unmatched]
        with: {rows: '${ .rows }', other: [], by: id}
        words: merge match vlookup combine

  - title: Web and APIs
    icon: globe
    hue: blue
    manual: guides/calls.md
    tasks:
      - word: http
        title: Send an HTTP request
        main: [method, endpoint, connection, body, headers]
        manual: guides/calls.md#http
        words: fetch download api rest url web get post webhook payment
      - {word: openapi, title: Call an OpenAPI operation, manual: guides/calls.md#openapi}
      - {word: grpc, title: Call a gRPC method, manual: guides/calls.md#grpc}

  - title: Excel and CSV
    icon: table
    hue: green
    manual: reference/tools/sheet.md
    words: excel xlsx spreadsheet workbook
    labels: {path: File}
    tasks:
      - {word: sheet.read, title: Read a spreadsheet, main: [path, sheet], words: csv}
      - word: sheet.write
        title: Write rows to a spreadsheet
        main: [path, sheet, rows, append]
        with: {append: true}
        labels: {append: Add below the last row}
        words: add append
      - {word: files.readCsv, title: Read a CSV file, main: [path], manual: reference/tools/files.md, words: csv}
      - {word: files.writeCsv, title: Write a CSV file, main: [path, rows, append], manual: reference/tools/files.md, words: csv}
      - {word: sheet.sheets, title: List the sheets of a file, main: [path]}
      - {word: sheet.insertRows, title: Insert empty rows, main: [path, sheet, row, count]}
      - {word: sheet.deleteRows, title: Delete rows, main: [path, sheet, row, count]}
      - {word: sheet.calculate, title: Calculate formulas, main: [path]}

  - title: Email
    icon: mail
    hue: red
    manual: reference/tools/email.md
    words: mail smtp imap
    labels: {html: Formatted text, saveTo: Folder for attachments, uid: Message number}
    tasks:
      - {word: email.send, title: Send an email, main: [to, subject, text, html, attachments, connection, from]}
      - {word: email.read, title: Read emails, main: [folder, unread, from, subject, saveTo], labels: {html: Include the HTML}}
      - {word: email.poll, title: List new emails, main: [folder, cursor]}
      - {word: email.mark, title: Mark an email, main: [uid, as, folder]}
      - {word: email.move, title: Move an email, main: [uid, to, folder]}
      - {word: email.delete, title: Delete an email, main: [uid, folder]}

  - title: Chat
    icon: chat
    hue: purple
    manual: guides/connectors.md#messages-and-mail
    words: chat message notify
    labels: {path: File}
    tasks:
      - {word: slack.send, title: Send a Slack message, main: [channel, text]}
      - {word: teams.send, title: Send a Teams message, main: [text, title]}
      - {word: telegram.send, title: Send a Telegram message, main: [chat, text]}
      - {word: slack.sendFile, title: Send a file to Slack, main: [channel, path, text]}
      - {word: telegram.sendFile, title: Send a file to Telegram, main: [chat, path, text]}
      - {word: telegram.sendPhoto, title: Send a picture to Telegram, main: [chat, path, text]}
      - {word: telegram.sendLocation, title: Send a location to Telegram, main: [chat, latitude, longitude]}
      - {word: telegram.edit, title: Change a Telegram message, main: [chat, id, text]}
      - {word: telegram.delete, title: Delete a Telegram message, main: [chat, id]}
      - {word: telegram.answer, title: Answer a button in Telegram, main: [id, text]}
      - {word: telegram.updates, title: Receive from Telegram, main: [cursor]}

  - title: AI
    icon: spark
    hue: purple
    manual: guides/language-models.md#operations
    words: ai gpt openai ollama language model
    labels: {system: Instructions}
    tasks:
      - {word: llm.ask, title: Ask a language model, main: [prompt, system]}
      - word: llm.extract
        title: Extract fields from text
        main: [prompt, schema, system]
        labels: {prompt: Text, schema: Fields}
      - {word: llm.classify, title: Classify a text, main: [prompt, labels, system], labels: {prompt: Text}}
      - {word: llm.chat, title: Continue a conversation, main: [messages]}
      - word: llm.agent
        title: Let a model call functions
        main: [prompt, tools, system]
        manual: guides/language-models.md#agents
      - {word: a2a, title: Ask an AI agent, manual: guides/calls.md#a2a}
      - {word: mcp, title: Use a tool of an MCP server, manual: guides/calls.md#mcp}

  - title: Google
    icon: cloud
    hue: blue
    manual: guides/connectors.md
    labels: {html: Formatted text, saveTo: Folder for attachments, key: Key column}
    tasks:
      - {word: google.sheets.read, title: Read a Google sheet, main: [spreadsheet, sheet], icon: table}
      - {word: google.sheets.append, title: Add rows to a Google sheet, main: [spreadsheet, sheet, rows], icon: table}
      - {word: google.sheets.update, title: Update rows of a Google sheet, main: [spreadsheet, sheet, key, rows], icon: table}
      - word: google.sheets.upsert
        title: Add or update rows of a Google sheet
        main: [spreadsheet, sheet, key, rows]
        icon: table
      - {word: google.gmail.send, title: Send an email with Gmail, main: [to, subject, text, html, attachments], icon: mail}
      - {word: google.gmail.search, title: Find emails in Gmail, main: [from, subject, unread], icon: mail}
      - {word: google.gmail.read, title: Read an email in Gmail, main: [id, saveTo], icon: mail, labels: {html: Include the HTML}}
      - {word: google.gmail.download, title: Save an attachment from Gmail, main: [id, attachment, to], icon: mail}
      - {word: google.gmail.label, title: Mark or archive an email in Gmail, main: [id, add, remove], icon: mail}
      - {word: google.gmail.labels, title: List the labels of Gmail, icon: mail}
      - {word: google.gmail.delete, title: Delete an email in Gmail, main: [id], icon: mail}
      - {word: google.drive.list, title: List a folder of Google Drive, main: [folder]}
      - {word: google.drive.download, title: Download from Google Drive, main: [from, to]}
      - {word: google.drive.upload, title: Upload to Google Drive, main: [from, folder]}
      - {word: google.drive.search, title: Search Google Drive, main: [query]}
      - {word: google.drive.info, title: Describe a file in Google Drive, main: [file]}
      - {word: google.drive.makeFolder, title: Create a folder in Google Drive, main: [name, folder]}
      - {word: google.drive.copy, title: Copy a file in Google Drive, main: [file, folder, name]}
      - {word: google.drive.move, title: Move or rename in Google Drive, main: [file, folder, name]}
      - {word: google.drive.delete, title: Delete from Google Drive, main: [file]}
      - {word: google.drive.share, title: Share a file of Google Drive, main: [file, to, role]}
      - {word: google.drive.unshare, title: Stop sharing a file of Google Drive, main: [file, permission]}
      - {word: google.drive.permissions, title: List who can use a file of Google Drive, main: [file]}

  - title: Microsoft 365
    icon: cloud
    hue: orange
    manual: guides/connectors.md
    words: office sharepoint
    labels: {html: Formatted text, saveTo: Folder for attachments}
    tasks:
      - {word: microsoft.excel.read, title: Read a table in Excel online, main: [path, table], icon: table}
      - {word: microsoft.excel.append, title: Add rows in Excel online, main: [path, table, rows], icon: table}
      - {word: microsoft.mail.send, title: Send an email with Outlook, main: [to, subject, text, html, attachments], icon: mail}
      - {word: microsoft.mail.search, title: Find emails in Outlook, main: [from, subject, unread], icon: mail}
      - word: microsoft.mail.read
        title: Read an email in Outlook
        main: [id, saveTo]
        icon: mail
        labels: {html: Include the HTML}
      - {word: microsoft.drive.list, title: List a folder of OneDrive, main: [path, site]}
      - {word: microsoft.drive.download, title: Download from OneDrive, main: [from, to, site]}
      - {word: microsoft.drive.upload, title: Upload to OneDrive, main: [from, to, site]}

  - title: PDF
    icon: document
    hue: red
    manual: reference/tools/pdf.md
    words: document
    labels: {path: File, to: Save as, from: Files}
    tasks:
      - {word: pdf.text, title: Read the text of a PDF, words: extract, main: [path, pages]}
      - {word: pdf.tables, title: Read the tables of a PDF, main: [path, pages]}
      - {word: pdf.fields, title: Read a PDF form, main: [path]}
      - {word: pdf.fill, title: Fill in a PDF form, main: [path, values, to]}
      - {word: pdf.merge, title: Join PDF files, main: [from, to]}
      - {word: pdf.split, title: Split a PDF, main: [path, to, every]}
      - {word: pdf.pages, title: Copy pages of a PDF, main: [path, pages, to]}
      - {word: pdf.words, title: Locate the words of a PDF, main: [path, pages]}
      - {word: pdf.info, title: Read the properties of a PDF, main: [path]}

  - title: Scans
    icon: scan
    hue: orange
    manual: reference/tools/ocr.md
    words: image photo recognize tesseract
    labels: {path: File}
    tasks:
      - {word: ocr.text, title: Read the text of a scan, main: [path, languages]}
      - {word: ocr.words, title: Locate the words of a scan, main: [path, languages]}
      - {word: ocr.languages, title: List the languages for scans}

  - title: Word
    icon: document
    hue: blue
    manual: reference/tools/word.md
    words: docx document template letter
    labels: {path: File, to: Save as}
    tasks:
      - {word: word.fill, title: Fill in a Word template, main: [path, values, to]}
      - {word: word.read, title: Read a Word document, main: [path]}
      - {word: word.placeholders, title: List the placeholders of a template, main: [path]}

  - title: Files
    icon: folder
    hue: orange
    manual: reference/tools/files.md
    words: directory
    tasks:
      - {word: files.read, title: Read a file, main: [path, format]}
      - {word: files.write, title: Write a file, main: [path, content]}
      - {word: files.append, title: Add text to a file, main: [path, content]}
      - {word: files.list, title: List a folder, main: [path, pattern]}
      - {word: files.info, title: Check whether a file exists, main: [path]}
      - {word: files.copy, title: Copy a file or folder, main: [from, to, overwrite]}
      - {word: files.move, title: Move or rename a file, main: [from, to, overwrite]}
      - {word: files.delete, title: Delete a file or folder, main: [path]}
      - {word: files.makeFolder, title: Create a folder, main: [path]}
      - {word: files.pack, title: Create an archive, main: [path, from], words: zip}
      - {word: files.unpack, title: Unpack an archive, main: [path, to], words: zip unzip}
      - {word: files.keep, title: Attach a file to the job, main: [path, name]}
      - {word: files.timeZone, title: Get the time zone of the robot}

  - title: Databases
    icon: database
    hue: blue
    manual: reference/tools/sql.md
    words: database postgres mysql sqlite
    labels: {sql: Statement}
    tasks:
      - {word: sql.query, title: Query a database, main: [sql, parameters]}
      - {word: sql.execute, title: Change a database, main: [sql, parameters]}
      - {word: sql.begin, title: Begin a transaction}
      - {word: sql.commit, title: Commit the transaction}
      - {word: sql.rollback, title: Undo the transaction}
      - {word: graph, title: Query or change a graph, icon: branch, manual: guides/graphs.md}

  - title: Stored values
    icon: mark
    hue: green
    manual: guides/state.md
    words: remember memory keep store
    tasks:
      - {word: state.set, title: Remember a value, main: [key, value, expiresIn], with: {key: name, value: '${ . }'}}
      - {word: state.get, title: Recall a value, main: [key, default], with: {key: name}}
      - {word: state.add, title: Add to a counter, main: [key, amount], with: {key: name}}
      - {word: state.variables, title: Read variables, main: [names], with: {names: [name]}}
      - {word: state.delete, title: Forget a value, main: [key], with: {key: name}}

  - title: Browser
    icon: browser
    hue: blue
    manual: reference/tools/browser.md
    words: website chrome scrape
    labels: {name: Name of the element}
    tasks:
      - {word: browser.open, title: Open a web page, main: [url]}
      - {word: browser.click, title: Click on a page, main: [selector, text]}
      - {word: browser.type, title: Type into a field of a page, main: [selector, label, value]}
      - {word: browser.read, title: Read from a page, main: [selector, property]}
      - {word: browser.table, title: Read a table of a page, main: [selector, next]}
      - {word: browser.select, title: Choose an option on a page, main: [selector, label, value]}
      - {word: browser.check, title: Set a checkbox on a page, main: [selector, label, checked]}
      - {word: browser.wait, title: Wait for a page, main: [selector, text, url]}
      - {word: browser.download, title: Download from a page, main: [selector, url, path]}
      - {word: browser.upload, title: Upload to a page, main: [selector, path]}
      - {word: browser.screenshot, title: Take a picture of a page, main: [fullPage, path]}
      - {word: browser.pdf, title: Print a page to PDF, main: [path, paper]}
      - {word: browser.typeCode, title: Enter a one-time code, main: [selector, secret]}
      - {word: browser.press, title: Press a key on a page, main: [key, selector]}
      - {word: browser.hover, title: Point at an element, main: [selector, text]}
      - {word: browser.scroll, title: Scroll a page, main: [selector, to]}
      - {word: browser.drag, title: Drag an element, main: [selector, to]}
      - {word: browser.snapshot, title: List the elements of a page, main: [selector]}
      - {word: browser.evaluate, title: Run JavaScript in a page, main: [script, argument]}
      - {word: browser.dialog, title: Answer the next dialog, main: [accept, text]}
      - {word: browser.frames, title: List the frames of a page}
      - {word: browser.tabs, title: List the tabs}
      - {word: browser.switchTab, title: Switch to a tab, main: [title, url]}
      - {word: browser.closeTab, title: Close a tab, main: [title, url]}
      - {word: browser.back, title: Go back one page}
      - {word: browser.forward, title: Go forward one page}
      - {word: browser.reload, title: Reload the page}
      - {word: browser.cookies, title: List cookies, main: [domain], labels: {name: Name of the cookie}}
      - {word: browser.setCookies, title: Set cookies, main: [cookies]}
      - {word: browser.deleteCookies, title: Delete cookies, main: [domain, name], labels: {name: Name of the cookie}}
      - {word: browser.saveSignIn, title: Save the sign-in}
      - {word: browser.close, title: Close the browser}

  - title: Desktop
    icon: screen
    hue: purple
    manual: reference/tools/desktop.md
    words: application mouse keyboard
    labels: {name: Name of the control}
    tasks:
      - {word: desktop.start, title: Start a program, main: [program, arguments, window]}
      - {word: desktop.click, title: Click on the screen, main: [text, image, window]}
      - {word: desktop.type, title: Type into a window, main: [text, window]}
      - {word: desktop.press, title: Press keys in a window, main: [key, window]}
      - {word: desktop.readText, title: Read text from the screen, main: [window]}
      - {word: desktop.find, title: Find text or an image on the screen, main: [text, image, window]}
      - {word: desktop.wait, title: Wait for text or an image, main: [text, image, window, gone]}
      - {word: desktop.screenshot, title: Take a screenshot, main: [window, path]}
      - {word: desktop.clickControl, title: Click a Windows control, main: [selector, window]}
      - {word: desktop.typeInControl, title: Type into a Windows control, main: [selector, text, window]}
      - {word: desktop.readControl, title: Read a Windows control, main: [selector, window]}
      - {word: desktop.selectInControl, title: Choose an option in a Windows control, main: [selector, option, window]}
      - {word: desktop.checkControl, title: Set a Windows checkbox, main: [selector, checked, window]}
      - {word: desktop.waitForControl, title: Wait for a Windows control, main: [selector, state, window]}
      - {word: desktop.findControls, title: Find Windows controls, main: [selector, window]}
      - {word: desktop.snapshot, title: List the controls of a window, main: [window]}
      - {word: desktop.windows, title: List the open windows, main: [window]}
      - {word: desktop.waitForWindow, title: Wait for a window, main: [window, gone]}
      - {word: desktop.activateWindow, title: Bring a window to the front, main: [window]}
      - {word: desktop.moveWindow, title: Move or resize a window, main: [window, x, y, width, height]}
      - {word: desktop.setWindowState, title: Minimize or maximize a window, main: [window, state]}
      - {word: desktop.closeWindow, title: Close a window, main: [window]}
      - {word: desktop.moveMouse, title: Move the mouse, main: [x, y, window]}
      - {word: desktop.drag, title: Drag with the mouse, main: [x, y, toX, toY, window]}
      - {word: desktop.scroll, title: Turn the mouse wheel, main: [down, window]}
      - {word: desktop.mousePosition, title: Read the position of the mouse}
      - {word: desktop.readClipboard, title: Read the clipboard}
      - {word: desktop.writeClipboard, title: Copy text to the clipboard, main: [text]}
      - {word: desktop.notify, title: Show a notification, main: [message, title]}
      - {word: desktop.stop, title: End a program, main: [processId]}
      - {word: desktop.release, title: Release the desktop}

  - title: SFTP and FTP
    icon: transfer
    hue: green
    manual: reference/tools/transfer.md
    words: ssh ftps transfer
    tasks:
      - {word: sftp.download, title: Download a file by SFTP, main: [from, to]}
      - {word: sftp.upload, title: Upload a file by SFTP, main: [from, to, overwrite]}
      - {word: sftp.list, title: List a folder by SFTP, main: [path, pattern]}
      - {word: sftp.info, title: Check a file by SFTP, main: [path]}
      - {word: sftp.move, title: Move a file by SFTP, main: [from, to]}
      - {word: sftp.delete, title: Delete a file by SFTP, main: [path]}
      - {word: sftp.makeFolder, title: Create a folder by SFTP, main: [path]}
      - {word: ftp.download, title: Download a file by FTP, main: [from, to]}
      - {word: ftp.upload, title: Upload a file by FTP, main: [from, to, overwrite]}
      - {word: ftp.list, title: List a folder by FTP, main: [path, pattern]}
      - {word: ftp.info, title: Check a file by FTP, main: [path]}
      - {word: ftp.move, title: Move a file by FTP, main: [from, to]}
      - {word: ftp.delete, title: Delete a file by FTP, main: [path]}
      - {word: ftp.makeFolder, title: Create a folder by FTP, main: [path]}

  - title: S3
    icon: cloud
    hue: green
    manual: reference/connectors.md#s3
    words: aws amazon minio bucket
    tasks:
      - {word: s3.list, title: List a folder in S3, main: [bucket, path]}
      - {word: s3.download, title: Download from S3, main: [bucket, from, to]}
      - {word: s3.upload, title: Upload to S3, main: [bucket, from, to]}

  - title: XML
    icon: code
    hue: orange
    manual: reference/tools/xml.md
    words: xpath soap ubl
    labels: {path: File, xpath: XPath, to: Save as}
    tasks:
      - {word: xml.read, title: Read XML, main: [path, content]}
      - {word: xml.query, title: Find values in XML, main: [xpath, path, content]}
      - {word: xml.write, title: Write XML, main: [path, value]}
      - {word: xml.set, title: Change values in XML, main: [path, values, to]}

  - title: Events
    icon: bell
    hue: orange
    manual: reference/tasks.md#emit-and-listen
    words: signal
    tasks:
      - {word: emit, title: Publish an event}
      - {word: listen, title: Wait for an event}
      - {word: asyncapi, title: Send or receive messages, manual: guides/messages.md, words: kafka mqtt amqp nats broker}

  - title: Programs
    icon: terminal
    hue: gray
    manual: reference/tasks.md#shell
    tasks:
      - {word: script, title: Run Python or JavaScript, icon: code, manual: reference/tasks.md#script, words: code function}
      - {word: shell, title: Run a shell command, words: bash terminal}
      - {word: container, title: Run a container, icon: box, manual: reference/tasks.md#container, words: docker image}
      - word: workflow
        title: Run another workflow
        icon: play
        manual: reference/tasks.md#workflow
        words: child subworkflow call
