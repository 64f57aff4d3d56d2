# A Demon ritual: books a trip, and cancels the bookings in reverse order if it exceeds the budget.
id: trip
version: '1.0'
name: Book a trip

states:
  - name: Flight
    type: inject
    data: {flight: 300}
    compensatedBy: Cancel flight

  - name: Hotel
    type: inject
    data: {hotel: 450}
    compensatedBy: Cancel hotel

  - name: Check
    type: switch
    dataConditions:
      - condition: '${ .flight + .hotel > (.budget // 500) }'
        end: {compensate: true}
    defaultCondition: {transition: Confirm}

  - name: Confirm
    type: task
    action:
      functionRef:
        refName: echo
        arguments: {message: 'Booked for ${ .flight + .hotel } EUR.'}
    end: true

  - name: Cancel flight
    type: task
    usedForCompensation: true
    action:
      functionRef:
        refName: echo
        arguments: {message: The flight is cancelled.}

  - name: Cancel hotel
    type: task
    usedForCompensation: true
    action:
      functionRef:
        refName: echo
        arguments: {message: The hotel is cancelled.}
