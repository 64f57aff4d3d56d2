"""Writes tables that are interrupted or doubtful, with reportlab."""

from reportlab.pdfgen.canvas import Canvas

START = [["Item", "Count", "Amount"], ["Chair", "1", "10.00"], ["Desk", "2", "20.00"]]
LAMP, SOFA = ["Lamp", "3", "30.00"], ["Sofa", "4", "40.00"]
DETAILS = [["1", "Chair", "10.00"], ["", "Oak"], ["2", "Desk", "20.00"], ["", "Pine"]]
HEADING = ["The following items were delivered to the second address in the month before this invoice was written"]


def write(name, pages, lines=(), mark="", boxed=None):
    canvas = Canvas(f"{name}.pdf")
    for rows in pages:
        canvas.setFont("Helvetica", 10)
        for index, row in enumerate(rows):
            for x, text in zip((72, 300, 400), row, strict=False):
                canvas.drawString(x, 700 - 16 * index, text)
        if lines:
            canvas.grid(lines, [712 - 16 * index for index in range(1 + len(rows[:boxed]))])
        canvas.setFont("Helvetica", 6)
        canvas.drawString(426, 687, mark)
        canvas.showPage()
    canvas.save()


write("gap", [[*START, [], [], [], LAMP]])
write("heading", [[*START, [], HEADING, LAMP, SOFA]])
write("last", [START, [["Lamp", "", "30.00"]]])
write("other", [[*START, [], [], [], ["Gift", "Boxes", "Value"], LAMP]])
write("boxed", [START], lines=[70, 290, 390, 480], boxed=1)
write("groups", [START, [LAMP, START[0], SOFA]], lines=[70, 290, 390, 480])
write("section", [[*START, HEADING, LAMP, SOFA]])
write("untitled", [[*START[1:], LAMP, SOFA]])
write("list", [[["a)", "Pay within thirty days"], ["b)", "Quote the number"], ["c)", "Keep the note"]]])
write("wrong-total", [[*START, ["Total", "7", "99.00"]]])
write("total", [[*START, [], [], [], ["", "Total", "30.00"]]])
write("mark", [START], mark="7")
write("ruled-mark", [START], lines=[70, 290, 390, 480], mark="7")
write("subtotal", [[*START, ["Total North", "", "99.00"], LAMP]])
write("details", [[["Pos", "Item", "Amount"], *DETAILS]])
write("overflow", [[*START, ["Lamp", "three-or-four-of-the-larger-ones"]]], lines=[70, 290, 390, 480])
