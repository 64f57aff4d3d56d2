# A public form with a PDF file. The job returns the text of that file.
document:
  dsl: 1.0.3
  namespace: examples
  name: trigger-form
  version: 1.0.0
  title: Send us your invoice
  summary: We pay within 14 days.
input:
  schema:
    document:
      type: object
      required: [email, invoice]
      properties:
        email: {type: string, format: email, title: Your email address}
        invoice: {type: string, format: file, contentMediaType: application/pdf}
        remarks: {type: string, maxLength: 2000}
do:
  - read:
      call: pdf.text
      with: {path: '${ .invoice }'}
