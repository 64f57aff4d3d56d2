// A window with a list that allows several selected options.
#include <windows.h>

int main(void) {
  HWND window = CreateWindowA("#32770", "Units", WS_OVERLAPPEDWINDOW | WS_VISIBLE, 20, 20, 300, 200, NULL, NULL, NULL, NULL);
  HWND list = CreateWindowA("LISTBOX", "", WS_CHILD | WS_VISIBLE | LBS_MULTIPLESEL, 5, 5, 200, 100, window, NULL, NULL, NULL);
  SendMessageA(list, LB_ADDSTRING, 0, (LPARAM)"kW");
  SendMessageA(list, LB_ADDSTRING, 0, (LPARAM)"MW");
  for (MSG message; GetMessageA(&message, NULL, 0, 0) > 0;) DispatchMessageA(&message);
}
